import multiprocessing
import os

from django.core.management import execute_from_command_line

if __name__ == "__main__":
    multiprocessing.set_start_method(os.environ.get("START_METHOD"))
    execute_from_command_line()
