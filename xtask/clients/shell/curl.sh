# curl: one ID, then 9 in one request
EXAMPLE curl
curl -sS --fail -X POST -H "Accept: text/plain" "http://127.0.0.1:7080/v1/sequences/orders/ids?count=9"
