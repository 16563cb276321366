package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import jakarta.persistence.EntityManager;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.data.jpa.test.autoconfigure.DataJpaTest;

@DataJpaTest
class ShopTest {
    @Test
    void aSaleFollowsTheRowsThatFlywayInserted(@Autowired EntityManager entities) {
        assertEquals("2 1", Shop.sell(entities));
    }
}
