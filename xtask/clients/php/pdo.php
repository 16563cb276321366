<?php // php-pgsql: one ID, then 9 with a prepared statement
$ids = new PDO("pgsql:host=127.0.0.1;port=7432");
echo $ids->query("SELECT nextval('orders')")->fetchColumn(), "\n";
$next = $ids->prepare('SELECT nextval(?)');
for ($i = 0; $i < 9; $i++) {
    $next->execute(['orders']);
    echo $next->fetchColumn(), "\n";
}
