<?php // php-redis: one ID, then 9 in a transaction
$ids = new Redis();
$ids->connect("127.0.0.1", 7379);
echo $ids->incr("orders"), "\n";
$several = $ids->multi();
for ($i = 0; $i < 9; $i++) {
    $several->incr('orders');
}
echo implode("\n", $several->exec()), "\n";
