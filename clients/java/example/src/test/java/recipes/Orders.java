package recipes;

import org.springframework.data.cassandra.repository.CassandraRepository;

interface Orders extends CassandraRepository<Order, Long> {}
