"""TPC-H as DataFrames, for `bench frames`: prints each result as CSV, and last the milliseconds. Tables are joined in the texts' order.

Arguments: the tables' directory, the URL at which it waits for its turns, the queries' numbers.
"""

import csv
import json
import sys
import time
from datetime import date
from decimal import Decimal
from urllib.request import ProxyHandler, build_opener

from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.functions import col as c

spark = SparkSession.builder.getOrCreate()
NAMES = ["customer", "lineitem", "nation", "orders", "part", "partsupp", "region", "supplier"]
customer, lineitem, nation, orders, part, partsupp, region, supplier = TABLES = [
    spark.read.parquet(f"{sys.argv[1]}/{name}") for name in NAMES
]
price = c("l_extendedprice") * (1 - c("l_discount"))
revenue = F.sum(price).alias("revenue")
rows = F.count("*").alias("n")


def on(left, right):
    return c(left) == c(right)


def during(name, first, behind):
    return (c(name) >= date.fromisoformat(first)) & (c(name) < date.fromisoformat(behind))


def nations(prefix):
    return nation.select(c("n_nationkey").alias(f"{prefix}_key"), c("n_name").alias(prefix), "n_regionkey")


def in_nation(frame):
    return frame.join(nation, on("s_nationkey", "n_nationkey"))


def in_region(frame, name):
    return frame.join(region.where(c("r_name") == name), on("n_regionkey", "r_regionkey"))


sales = customer.join(orders, on("c_custkey", "o_custkey")).join(lineitem, on("o_orderkey", "l_orderkey"))
supplied = part.join(lineitem, on("p_partkey", "l_partkey")).join(supplier, on("l_suppkey", "s_suppkey"))
sold = lineitem.join(part, on("l_partkey", "p_partkey"))
stock = in_nation(partsupp.join(supplier, on("ps_suppkey", "s_suppkey")))


def q1():
    sums = map(F.sum, ["l_quantity", "l_extendedprice", price, price * (1 + c("l_tax"))])
    groups = lineitem.where(c("l_shipdate") <= date(1998, 9, 2)).groupBy("l_returnflag", "l_linestatus")
    return groups.agg(*sums, *map(F.avg, ["l_quantity", "l_extendedprice", "l_discount"]), rows).sort(
        "l_returnflag", "l_linestatus"
    )


def q2():
    least = in_region(stock, "EUROPE").groupBy(c("ps_partkey").alias("key")).agg(F.min("ps_supplycost").alias("cost"))
    offers = part.where((c("p_size") == 15) & c("p_type").like("%BRASS")).join(partsupp, on("p_partkey", "ps_partkey"))
    offers = in_region(in_nation(offers.join(supplier, on("ps_suppkey", "s_suppkey"))), "EUROPE")
    best = offers.join(least, on("p_partkey", "key") & on("ps_supplycost", "cost"))
    best = best.select("s_acctbal", "s_name", "n_name", "p_partkey", "p_mfgr", "s_address", "s_phone", "s_comment")
    return best.sort(F.desc("s_acctbal"), "n_name", "s_name", "p_partkey")


def q3():
    day = date(1995, 3, 15)
    due = sales.where((c("c_mktsegment") == "BUILDING") & (c("o_orderdate") < day) & (c("l_shipdate") > day))
    due = due.groupBy("l_orderkey", "o_orderdate", "o_shippriority").agg(revenue)
    return due.select("l_orderkey", "revenue", "o_orderdate", "o_shippriority").sort(F.desc("revenue"), "o_orderdate")


def q4():
    late = lineitem.where(c("l_commitdate") < c("l_receiptdate"))
    hit = orders.where(during("o_orderdate", "1993-07-01", "1993-10-01")).join(
        late, on("o_orderkey", "l_orderkey"), "semi"
    )
    return hit.groupBy("o_orderpriority").count().sort("o_orderpriority")


def q5():
    local = sales.join(supplier, on("l_suppkey", "s_suppkey") & on("c_nationkey", "s_nationkey"))
    local = in_region(in_nation(local), "ASIA").where(during("o_orderdate", "1994-01-01", "1995-01-01"))
    return local.groupBy("n_name").agg(revenue).sort(F.desc("revenue"))


def q6():
    cheap = c("l_discount").between(Decimal("0.05"), Decimal("0.07")) & (c("l_quantity") < 24)
    return lineitem.where(during("l_shipdate", "1994-01-01", "1995-01-01") & cheap).agg(
        F.sum(c("l_extendedprice") * c("l_discount"))
    )


def q7():
    trade = supplier.join(lineitem, on("s_suppkey", "l_suppkey")).join(orders, on("l_orderkey", "o_orderkey"))
    trade = trade.join(customer, on("o_custkey", "c_custkey")).where(during("l_shipdate", "1995-01-01", "1997-01-01"))
    trade = trade.join(nations("a"), on("s_nationkey", "a_key")).join(nations("b"), on("c_nationkey", "b_key"))
    trade = trade.where((c("a") == "FRANCE") & (c("b") == "GERMANY") | (c("a") == "GERMANY") & (c("b") == "FRANCE"))
    return trade.groupBy("a", "b", F.year("l_shipdate").alias("year")).agg(revenue).sort("a", "b", "year")


def q8():
    market = supplied.join(orders, on("l_orderkey", "o_orderkey")).join(customer, on("o_custkey", "c_custkey"))
    market = market.join(nation, on("c_nationkey", "n_nationkey")).join(
        nations("a").drop("n_regionkey"), on("s_nationkey", "a_key")
    )
    market = in_region(market, "AMERICA").where(
        during("o_orderdate", "1995-01-01", "1997-01-01") & (c("p_type") == "ECONOMY ANODIZED STEEL")
    )
    share = F.sum(F.when(c("a") == "BRAZIL", price).otherwise(0)) / F.sum(price)
    return market.groupBy(F.year("o_orderdate").alias("year")).agg(share).sort("year")


def q9():
    green = supplied.where(c("p_name").like("%green%")).join(
        partsupp, on("l_suppkey", "ps_suppkey") & on("l_partkey", "ps_partkey")
    )
    groups = in_nation(green.join(orders, on("l_orderkey", "o_orderkey"))).groupBy(
        "n_name", F.year("o_orderdate").alias("year")
    )
    return groups.agg(F.sum(price - c("ps_supplycost") * c("l_quantity"))).sort("n_name", F.desc("year"))


def q10():
    keys = ["c_custkey", "c_name", "c_acctbal", "n_name", "c_address", "c_phone", "c_comment"]
    back = sales.where(during("o_orderdate", "1993-10-01", "1994-01-01") & (c("l_returnflag") == "R"))
    lost = back.join(nation, on("c_nationkey", "n_nationkey")).groupBy(keys).agg(revenue)
    return lost.select(*keys[:2], "revenue", *keys[2:]).sort(F.desc("revenue"))


def q11():
    german, value = stock.where(c("n_name") == "GERMANY"), F.sum(c("ps_supplycost") * c("ps_availqty"))
    parts = german.groupBy("ps_partkey").agg(value.alias("value"))
    return parts.where(c("value") > german.agg(value * 0.0001).scalar()).sort(F.desc("value"))


def q12():
    late = lineitem.where(c("l_shipmode").isin("MAIL", "SHIP") & during("l_receiptdate", "1994-01-01", "1995-01-01"))
    late = late.where((c("l_commitdate") < c("l_receiptdate")) & (c("l_shipdate") < c("l_commitdate")))
    high = c("o_orderpriority").isin("1-URGENT", "2-HIGH")
    groups = late.join(orders, on("l_orderkey", "o_orderkey")).groupBy("l_shipmode")
    return groups.agg(F.count_if(high), F.count_if(~high)).sort("l_shipmode")


def q13():
    usual = customer.join(orders, on("c_custkey", "o_custkey") & ~c("o_comment").like("%special%requests%"), "left")
    counts = usual.groupBy("c_custkey").agg(F.count("o_orderkey").alias("orders"))
    return counts.groupBy("orders").agg(rows).sort(F.desc("n"), F.desc("orders"))


def q14():
    promoted = F.sum(F.when(c("p_type").like("PROMO%"), price).otherwise(0))
    return sold.where(during("l_shipdate", "1995-09-01", "1995-10-01")).agg(100.0 * promoted / F.sum(price))


def q15():
    earned = lineitem.where(during("l_shipdate", "1996-01-01", "1996-04-01")).groupBy("l_suppkey").agg(revenue)
    best = supplier.join(earned, on("s_suppkey", "l_suppkey")).where(
        c("revenue") == earned.agg(F.max("revenue")).scalar()
    )
    return best.select("s_suppkey", "s_name", "s_address", "s_phone", "revenue").sort("s_suppkey")


def q16():
    fit = (
        (c("p_brand") != "Brand#45")
        & ~c("p_type").like("MEDIUM POLISHED%")
        & c("p_size").isin(49, 14, 23, 45, 19, 3, 36, 9)
    )
    bad, keys = supplier.where(c("s_comment").like("%Customer%Complaints%")), ["p_brand", "p_type", "p_size"]
    offers = partsupp.join(part.where(fit), on("ps_partkey", "p_partkey")).join(
        bad, on("ps_suppkey", "s_suppkey"), "anti"
    )
    return offers.groupBy(keys).agg(F.countDistinct("ps_suppkey").alias("n")).sort(F.desc("n"), *keys)


def q17():
    usual = lineitem.groupBy(c("l_partkey").alias("key")).agg((0.2 * F.avg("l_quantity")).alias("few"))
    boxes = sold.where((c("p_brand") == "Brand#23") & (c("p_container") == "MED BOX"))
    return boxes.join(usual, on("p_partkey", "key") & (c("l_quantity") < c("few"))).agg(F.sum("l_extendedprice") / 7.0)


def q18():
    large = lineitem.groupBy(c("l_orderkey").alias("key")).agg(F.sum("l_quantity").alias("n")).where(c("n") > 300)
    groups = sales.join(large, on("o_orderkey", "key"), "semi").groupBy(
        "c_name", "c_custkey", "o_orderkey", "o_orderdate", "o_totalprice"
    )
    return groups.agg(F.sum("l_quantity")).sort(F.desc("o_totalprice"), "o_orderdate")


def q19():
    def kind(brand, size, first, least, largest):
        packed = c("p_container").isin([f"{size} {name}" for name in (first, "BOX", "PACK", "PKG")])
        return (
            (c("p_brand") == brand)
            & packed
            & c("l_quantity").between(least, least + 10)
            & c("p_size").between(1, largest)
        )

    flown = sold.where(c("l_shipmode").isin("AIR", "AIR REG") & (c("l_shipinstruct") == "DELIVER IN PERSON"))
    kinds = (
        kind("Brand#12", "SM", "CASE", 1, 5)
        | kind("Brand#23", "MED", "BAG", 10, 10)
        | kind("Brand#34", "LG", "CASE", 20, 15)
    )
    return flown.where(kinds).agg(revenue)


def q20():
    shipped = lineitem.where(during("l_shipdate", "1994-01-01", "1995-01-01")).groupBy("l_partkey", "l_suppkey")
    shipped = shipped.agg((0.5 * F.sum("l_quantity")).alias("half"))
    forest = partsupp.join(part.where(c("p_name").like("forest%")), on("ps_partkey", "p_partkey"), "semi")
    excess = forest.join(
        shipped, on("ps_partkey", "l_partkey") & on("ps_suppkey", "l_suppkey") & (c("ps_availqty") > c("half"))
    )
    canadian = in_nation(supplier).where(c("n_name") == "CANADA")
    return canadian.join(excess, on("s_suppkey", "ps_suppkey"), "semi").select("s_name", "s_address").sort("s_name")


def q21():
    late = lineitem.where(c("l_receiptdate") > c("l_commitdate"))
    kept = supplier.join(late, on("s_suppkey", "l_suppkey")).join(orders, on("l_orderkey", "o_orderkey"))
    kept = in_nation(kept).where((c("o_orderstatus") == "F") & (c("n_name") == "SAUDI ARABIA"))
    for lines, how in [(lineitem, "semi"), (late, "anti")]:
        others = lines.select(c("l_orderkey").alias("key"), c("l_suppkey").alias("other"))
        kept = kept.join(others, on("l_orderkey", "key") & (c("l_suppkey") != c("other")), how)
    return kept.groupBy("s_name").agg(rows).sort(F.desc("n"), "s_name")


def q22():
    code = F.substring("c_phone", 1, 2)
    there = customer.where(code.isin("13", "31", "23", "29", "30", "18", "17"))
    rich = there.where(c("c_acctbal") > there.where(c("c_acctbal") > 0).agg(F.avg("c_acctbal")).scalar())
    idle = rich.join(orders, on("c_custkey", "o_custkey"), "anti")
    return idle.groupBy(code.alias("code")).agg(rows, F.sum("c_acctbal")).sort("code")


# As in the SQL script, tables are declared and executors run before the first query.
assert all(table.columns for table in TABLES) and spark.range(1).toArrow()
millis, results, gate = [], [], build_opener(ProxyHandler({}))
for turn, number in enumerate(sys.argv[3:]):
    gate.open(f"{sys.argv[2]}/{turn}.csv").close()
    begin = time.perf_counter()
    results.append(globals()[f"q{number}"]().toArrow())
    millis.append(1000 * (time.perf_counter() - begin))
gate.open(f"{sys.argv[2]}/{len(results)}.csv").close()
for result in results:
    csv.writer(sys.stdout, lineterminator="\n").writerows([result.column_names, *zip(*result.to_pydict().values()), []])
print(json.dumps(millis))
