"""Usage: API_TOKEN=... client.py URL

Prints the response. Exits with 4 on an HTTP 4xx status, and with 5 on a 5xx status.
"""

import os
import sys
from urllib.error import HTTPError
from urllib.request import Request, urlopen

request = Request(sys.argv[1], headers={"Authorization": f"Bearer {os.environ['API_TOKEN']}"})
try:
    with urlopen(request, timeout=30) as response:
        print(response.read().decode())
except HTTPError as error:
    print(f"HTTP {error.code}: {error.read().decode()}", file=sys.stderr)
    sys.exit(error.code // 100)
