package io.github.lamportseq;

import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import org.junit.jupiter.api.Test;

class UsedStoreTest {
    @Test
    void onlyIdentitiesThatAreAllNewAreRefused() throws Servers.Outage {
        var store = new UsedStore();
        for (String header : List.of("", "a", "b, a", "b", "", "c,*", "c")) {
            store.check(header);
        }
        for (String header : List.of("d,e", "d,e", "e")) {
            assertThrows(Servers.Outage.class, () -> store.check(header));
        }
    }
}
