# pg8000: one ID, then 9 with a parameter
import pg8000.native

ids = pg8000.native.Connection("ids", host="127.0.0.1", port=7432)
print(ids.run("SELECT nextval('orders')")[0][0])
for _ in range(9):
    print(ids.run("SELECT nextval(:name)", name="orders")[0][0])
