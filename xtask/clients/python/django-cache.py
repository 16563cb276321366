# django redis: cache.add, then 10 IDs from cache.incr
from django.conf import settings
from django.core.cache import cache

settings.configure(
    CACHES={
        "default": {
            "BACKEND": "django.core.cache.backends.redis.RedisCache",
            "LOCATION": "redis://127.0.0.1:7379",
            "KEY_FUNCTION": lambda key, prefix, version: key,
        }
    }
)
assert not cache.add("orders", 0), "an existing sequence must not be reset"
for _ in range(10):
    print(cache.incr("orders"))
