// r2dbc-postgresql: 10 IDs with a parameter
import io.r2dbc.spi.*;
import reactor.core.publisher.Flux;

class Main {
    public static void main(String[] arguments) {
        ConnectionFactory ids = ConnectionFactories.get("r2dbc:postgresql://ids@127.0.0.1:7432/ids");
        Flux.usingWhen(ids.create(), Main::ten, Connection::close).doOnNext(System.out::println).blockLast();
    }

    static Flux<Long> ten(Connection connection) {
        return Flux.range(0, 10)
                .concatMap(i -> connection.createStatement("SELECT nextval($1)").bind("$1", "orders").execute())
                .concatMap(result -> result.map(row -> row.get(0, Long.class)));
    }
}
