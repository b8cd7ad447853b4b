# SPDX-License-Identifier: MIT OR Apache-2.0
# compose.yaml says which image `varve` is.
FROM varve
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY shop.py .
