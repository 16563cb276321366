<?php // php-doctrine-orm: 10 rows of an entity
require 'Doctrine/ORM/autoload.php';
EXAMPLE Doctrine\ORM
$config = Doctrine\ORM\ORMSetup::createAttributeMetadataConfiguration([], true);
$rows = DriverManager::getConnection(['driver' => 'pdo_sqlite', 'memory' => true]);
$rows->executeStatement('CREATE TABLE orders (id bigint PRIMARY KEY)');
$manager = new Doctrine\ORM\EntityManager($rows, $config);
for ($i = 0; $i < 10; $i++) {
    $manager->persist(new Order());
}
$manager->flush();
echo implode("\n", $rows->fetchFirstColumn('SELECT id FROM orders')), "\n";
