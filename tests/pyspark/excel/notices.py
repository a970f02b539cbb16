"""Reads a workbook that looks otherwise on the screen."""

import xlsxwriter
from pyspark.sql import SparkSession

with xlsxwriter.Workbook("towns.xlsx") as book:
    sheet = book.add_worksheet("Towns")
    sheet.write_row("A1", ["code", "sales", "share"])
    sheet.write_column("A2", [80331, 1067, 20095], book.add_format({"num_format": "00000"}))
    sheet.write_column("B2", [1.5, 2, 4, 7.5])
    sheet.write_formula("C2", "=1/0", None, "#DIV/0!")
    book.add_worksheet("Notes")

with xlsxwriter.Workbook("uncomputed.xlsx") as book:
    book.add_worksheet().write_column("A1", ["n", 1, "=A2+1"])

spark = SparkSession.builder.getOrCreate()
for name in ["towns.xlsx", "uncomputed.xlsx"]:
    spark.read.load(name, "excel", inferSchema=True).collect()
