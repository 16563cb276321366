<?php // php-doctrine-dbal: 10 IDs on one connection
require 'Doctrine/DBAL/autoload.php';
$ids = Doctrine\DBAL\DriverManager::getConnection(['driver' => 'pdo_pgsql', 'host' => '127.0.0.1', 'port' => 7432]);
for ($i = 0; $i < 10; $i++) {
    echo $ids->fetchOne("SELECT nextval('orders')"), "\n";
}
