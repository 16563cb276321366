<?php // php-illuminate-database: 10 rows stored in SQLite
require 'Illuminate/Database/autoload.php';
require 'Illuminate/Events/autoload.php';
EXAMPLE Eloquent
$cache = new Redis();
$cache->connect('127.0.0.1', 6379);
$cache->set('page', 'cached');
$capsule = new Illuminate\Database\Capsule\Manager();
$capsule->addConnection(['driver' => 'sqlite', 'database' => ':memory:']);
$capsule->setEventDispatcher(new Illuminate\Events\Dispatcher());
$capsule->bootEloquent();
$capsule->getConnection()->statement('CREATE TABLE orders (id bigint PRIMARY KEY, created_at text, updated_at text)');
for ($i = 0; $i < 9; $i++) {
    (new Order())->save();
}
Order::insert(['id' => Order::nextId()]);
echo Order::pluck('id')->implode("\n"), "\n";
