"""Reads a workbook that looks otherwise on the screen."""

import xlsxwriter
from pyspark.sql import SparkSession

with xlsxwriter.Workbook("towns.xlsx") as book:
    sheet = book.add_worksheet("Towns")
    sheet.write_row("A1", ["code", "sales", "share"])
    sheet.write_column("A2", [80331, 1067, 20095], book.add_format({"num_format": "00000"}))
    sheet.write_column("B2", [1.5, 2, 4])
    sheet.write_formula("C2", "=1/0", None, "#DIV/0!")
    book.add_worksheet("Notes")

spark = SparkSession.builder.getOrCreate()
spark.read.load("towns.xlsx", "excel", inferSchema=True).collect()
