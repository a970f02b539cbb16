{{ config(on_schema_change='append_new_columns') }}
select id, status {% if is_incremental() %}, region {% endif %} from {{ source('raw', 'orders') }}
