<?php // php-illuminate-database: 10 rows of a model
require 'Illuminate/Database/autoload.php';
require 'Illuminate/Events/autoload.php';
EXAMPLE Eloquent
$capsule = new Illuminate\Database\Capsule\Manager();
$capsule->addConnection(['driver' => 'sqlite', 'database' => ':memory:']);
$capsule->addConnection(['driver' => 'pgsql', 'host' => '127.0.0.1', 'port' => 7432, 'database' => 'ids'], 'ids');
$capsule->setEventDispatcher(new Illuminate\Events\Dispatcher());
$capsule->bootEloquent();
$capsule->getConnection()->statement('CREATE TABLE orders (id bigint PRIMARY KEY, created_at text, updated_at text)');
for ($i = 0; $i < 10; $i++) {
    (new Order())->save();
}
echo Order::pluck('id')->implode("\n"), "\n";
