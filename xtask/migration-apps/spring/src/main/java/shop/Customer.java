package shop;

import jakarta.persistence.*;

@Entity
class Customer {
    @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Integer id;
    String name;
}
