<?php // php-redis: one ID, then 9 in a transaction
EXAMPLE new Redis()
$several = $ids->multi();
for ($i = 0; $i < 9; $i++) {
    $several->incr('orders');
}
echo implode("\n", $several->exec()), "\n";
