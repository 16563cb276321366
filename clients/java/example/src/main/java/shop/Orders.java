package shop;

import org.springframework.data.cassandra.repository.CassandraRepository;

interface Orders extends CassandraRepository<Order, Long> {}
