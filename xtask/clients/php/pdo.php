<?php // php-pgsql: one ID, then 9 with a prepared statement
EXAMPLE new PDO(
$next = $ids->prepare('SELECT nextval(?)');
for ($i = 0; $i < 9; $i++) {
    $next->execute(['orders']);
    echo $next->fetchColumn(), "\n";
}
