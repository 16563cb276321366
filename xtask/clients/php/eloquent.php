<?php // php-illuminate-database: 10 IDs on one connection
require 'Illuminate/Database/autoload.php';
$capsule = new Illuminate\Database\Capsule\Manager();
$capsule->addConnection(['driver' => 'pgsql', 'host' => '127.0.0.1', 'port' => 7432, 'database' => 'ids']);
for ($i = 0; $i < 10; $i++) {
    echo $capsule->getConnection()->selectOne("SELECT nextval('orders')")->nextval, "\n";
}
