{% snapshot by_time %}
{{ config(strategy='timestamp', updated_at='changed_at') }}
select * from {{ source('raw', 'orders') }}
{% endsnapshot %}

{% snapshot by_status %}
{{ config(strategy='check', check_cols=['status'], hard_deletes='invalidate') }}
select * from {{ source('raw', 'orders') }}
{% endsnapshot %}
