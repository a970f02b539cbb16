name: shop
profile: shop
flags:
  send_anonymous_usage_stats: false
models:
  +materialized: incremental
  +file_format: delta
  +incremental_strategy: merge
  +unique_key: id
  +persist_docs: { relation: true, columns: true }
snapshots:
  +file_format: delta
  +unique_key: id
