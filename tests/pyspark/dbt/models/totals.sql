{{ config(materialized='table') }}
select region, count(*) as orders from {{ ref('newest') }} group by region
