sources:
  - { name: raw, schema: shop, tables: [{ name: orders }] }
models:
  - name: newest
    description: Each order's newest state
    columns:
      - { name: id, description: The order's number, data_tests: [unique, not_null] }
