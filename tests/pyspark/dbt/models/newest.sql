{{ config(partition_by='region', merge_exclude_columns=['first_status']) }}
select id, region, status, status as first_status, changed_at from {{ source('raw', 'orders') }}
{% if is_incremental() %} where changed_at > (select max(changed_at) from {{ this }}) {% endif %}
