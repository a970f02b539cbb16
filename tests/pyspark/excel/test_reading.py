"""Workbooks as people have them. One case leaves `monthly/` in --basetemp, for scripts in SQL."""

import datetime as dt
from decimal import Decimal
from pathlib import Path

import pytest
import xlsxwriter
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from workbooks import Formula, ods, xls, xlsb, xlsx

DAY, MOMENT = dt.date(2024, 2, 29), dt.datetime.fromisoformat("2024-01-05 10:11:12")
MIDNIGHT = dt.datetime.combine(DAY, dt.time())

spark = SparkSession.builder.getOrCreate()


@pytest.fixture
def home(tmp_path_factory):
    return tmp_path_factory.getbasetemp()


def read(path, schema=None, format="excel", **options):
    return spark.read.load(path, format, schema, **options)


def typed(path, **options):
    return read(path, inferSchema=True, **options)


def has(frame, columns, *rows):
    found = ", ".join(f"{name} {kind}" for name, kind in frame.dtypes), sorted(map(tuple, frame.collect()), key=str)
    assert found == (columns, sorted(rows, key=str)), found


def fails(work, *words):
    try:
        work()
    except PySparkException as error:
        assert all(word in str(error) for word in words) and "hunter2" not in str(error), error
    else:
        raise AssertionError(f"no error with {words}")


def test_every_kind_of_file_gives_the_same_rows(home):
    rows = [
        ["id", "name", "amount", "paid", "day", "at", "clock", "big"],
        [1, "007", 1234.56, True, DAY, MOMENT, dt.time(10, 11), 2**40],
        [],
        [2, "é🔥", 3, False, None, None, None, 1],
    ]
    for make in (xlsx, xls, ods):
        path = make(home / f"kinds.{make.__name__}", Notes=[["n"], ["x"]], Sales=rows)
        has(
            typed(path, sheet="sales"),
            "id int, name string, amount double, paid boolean, day timestamp, at timestamp, clock string, big bigint",
            (1, "007", 1234.56, True, MIDNIGHT, MOMENT, "10:11:00", 2**40),
            (2, "é🔥", 3.0, False, None, None, None, 1),
        )
        texts = ("1", "007", "1234.56", "TRUE", "2024-02-29", "2024-01-05 10:11:12", "10:11:00", str(2**40))
        assert tuple(read(path, sheetName=1).filter("id = '1'").first()) == texts
        has(read(path, sheet="Notes"), "n string", ("x",))
        fails(lambda path=path: read(path), "sheet Notes", "looks like a cover")
        fails(lambda path=path: read(path, sheet="Sale"), "has no sheet Sale", "Notes, Sales")
    has(typed(xlsb(home / "kinds.xlsb", [["id", "name"], [1, "é"]])), "id int, name string", (1, "é"))
    has(typed(xlsx(home / "misnamed.xls", date_1904=True, S=[["d"], [DAY]])), "d timestamp", (MIDNIGHT,))
    for name in ("com.crealytics.spark.excel", "dev.mauch.spark.excel"):
        assert read(str(home / "kinds.xlsx"), format=name, dataAddress="'Sales'!A1", maxRowsInMemory=20).count() == 2


def test_a_range_chooses_the_cells(home):
    rows = [["Sales 2024"], [], [None, "id", "n", "x"], [None, "no.", "pcs"], [None, 1, 2, 3], [], [None, 4, 5, 6]]
    path = xlsx(home / "title.xlsx", merged=["A1:D1"], **{"It's": [*rows, ["total", None, 7]]})
    fails(lambda: read(path), "title.xlsx, sheet It's", '"Sales 2024"', "range: A3")
    has(typed(path, dataAddress="'It''s'!$B$3:C7", ignoreAfterHeader=1), "id int, n int", (1, 2), (4, 5))
    has(typed(path, range="C5", header=False), "_c0 int, _c1 int", (2, 3), (5, 6), (7, None))
    has(typed(path, range="D:D"), "x int", (3,), (6,))
    has(typed(path, range="D3:D7", keepUndefinedRows=True), "x int", (None,), (3,), (None,), (6,))
    fails(lambda: read(path, range="A1"), "looks like totals")
    assert read(path, range="A1:D8").columns == ["Sales 2024", "_c1", "_c2", "_c3"]
    fails(lambda: read(path, range="Z1"), "no cell to read")
    for text in ("C3:B1", "A0", "Table1[#All]", "Tax", "é1", "A99999999999"):
        fails(lambda text=text: read(path, range=text), "is no range of cells")
    fails(lambda: read(path, sheet="a", range="b!A1"), "names a sheet")
    far = xlsx(home / "far.xlsx", S=[["a"], [1], *[[]] * 1_000_000, [None] * 16_000 + ["note"]])
    has(typed(far, range="A:A"), "a int", (1,))


def test_every_column_gets_a_name_of_its_own(home):
    rows = [[], [None, "id", "Q1", None, "x", "X", "x3", 2024], [None, 1, 2, 3, 4, 5, 6, 7, 8]]
    frame = read(xlsx(home / "names.xlsx", merged=["C2:D2"], S=rows))
    assert frame.columns == ["id", "Q1", "_c2", "x3_", "X4", "x3", "2024", "_c7"], frame.columns
    assert tuple(frame.first()) == tuple("12345678")
    has(typed(xlsx(home / "pandas.xlsx", S=[[None, "a"], [0, 5]])), "_c0 int, a int", (0, 5))


def test_formulas_give_their_results(home):
    rows = [["n", "s"], [Formula("=0.1+0.2", 0.1 + 0.2), Formula('="a"', "a")], [Formula("=1/0", "#DIV/0!")] * 2]
    path = xlsx(home / "formulas.xlsx", S=rows)
    has(typed(path), "n double, s string", (0.1 + 0.2, "a"), (None, "#DIV/0!"))
    has(read(path, useNullForErrorCells=True), "n string, s string", ("0.3", "a"), (None, None))
    fails(typed(path, mode="FAILFAST").collect, "A3 is #DIV/0!", "column n")
    path = xlsx(home / "uncomputed.xlsx", S=[["a", "b"], [1, Formula("=A2", "")]])
    fails(read(path).collect, "no result for the formula in B2")
    has(typed(path).select("a"), "a int", (1,))


def test_formulas_that_were_never_computed_are_refused(home):
    with xlsxwriter.Workbook(path := str(home / "zeros.xlsx")) as book:
        sheet = book.add_worksheet()
        sheet.write_row("A1", ["n", "next", "known"])
        sheet.write_row("A2", [0, "=A2+1"])
        sheet.write_formula("C2", "=A2+2", None, 2)
    for frame in [typed(path), read(path, "n int, next int, known int")]:
        fails(frame.collect, "no result for the formula in B2")
        has(frame.select("n", "known"), "n int, known int", (0, 2))


def test_a_row_of_totals_is_refused_until_a_range_decides(home):
    table = [["shop", "n"], ["a", 1], ["b", 2]]
    has(typed(xlsx(home / "chance.xlsx", S=[*table, ["c", 3]])), "shop string, n int", ("a", 1), ("b", 2), ("c", 3))
    for below in [[["Total", 3]], [["c", 4], [None, 7], ["Source: us"]]]:
        path = xlsx(home / "totals.xlsx", S=[*table, *below])
        fails(lambda path=path: typed(path), "looks like totals", "range: A1:B")
        fails(read(path, "shop string, n int").collect, "looks like totals")
        has(typed(path, range="A1:B3"), "shop string, n int", ("a", 1), ("b", 2))


def test_a_quoted_path_guesses_no_header_and_takes_markers_for_null(home):
    def query(rows, options=""):
        return spark.sql(f"FROM '{xlsx(home / 'quoted.xlsx', S=rows)}' {options}")

    numbers = [[1, 150], [2, 50]]
    fails(lambda: query(numbers), "may be no header", "A1 is 1")
    has(query(numbers, "WITH (header false)"), "_c0 int, _c1 int", (1, 150), (2, 50))

    units = [["item", "weight"], [None, "kg"], ["a", 9], ["b", 100]]
    fails(lambda: query(units), "may hold units", "B2")
    has(query(units, "WITH (ignoreAfterHeader 1)"), "item string, weight int", ("a", 9), ("b", 100))

    has(query([["item", "n"], ["a", "n/a"], ["-", 9]]), "item string, n int", ("a", None), ("-", 9))


def test_totals_are_found_in_any_row_and_by_whole_words(home):
    header, rows = ["shop", "n"], [["a", 10], ["b", 25], ["c", 40]]
    for sheet in [
        [header, *rows, ["Total", 75], ["Average", 25]],
        [header, *rows, ["Subtotal", 75], ["VAT", 15], ["Total", 90]],
        [header, ["Total", 75], *rows],
    ]:
        path = xlsx(home / "anywhere.xlsx", S=sheet)
        fails(lambda path=path: typed(path), "looks like totals")

    plain = [["kind", "year", "n"], ["Office", 2026, 3], ["Total Care", 2026, 8], ["Consumer", 2026, 11]]
    assert typed(xlsx(home / "plain.xlsx", S=plain)).count() == 3


def test_a_cover_sheet_is_refused_until_a_sheet_is_chosen(home):
    table, cover = [["shop", "n", "m"], ["a", 1, 2]], [["Sales report"], ["Made by Ana"], ["Confidential"]]
    has(typed(xlsx(home / "notes.xlsx", Data=table, Notes=cover, Empty=[])), "shop string, n int, m int", ("a", 1, 2))
    path = xlsx(home / "cover.xlsx", Cover=cover, Data=table)
    fails(lambda: typed(path), "looks like a cover", "option sheet: Data")
    fails(read(path, "shop string").collect, "looks like a cover")
    has(typed(path, sheet="Data"), "shop string, n int, m int", ("a", 1, 2))


def test_a_code_keeps_the_zeros_of_its_format(home):
    with xlsxwriter.Workbook(path := str(home / "codes.xlsx")) as book:
        book.add_worksheet().write_column("A1", ["zip", 80331, 1067], book.add_format({"num_format": "00000"}))
    has(typed(path), "zip string", ("80331",), ("01067",))
    has(read(path, "zip int"), "zip int", (80331,), (1067,))


def test_a_schema_converts_what_fits(home):
    rows = [["n", "d", "m"], [1, DAY, 1.005], [" 2", "01.03.2024", "1,234.5"], [1.5, 45000, "n/a"], [3, "", "-"]]
    path, schema = xlsx(home / "schema.xlsx", S=rows), "n int, d date, m decimal(6,2)"
    options = {"dateFormat": "dd.MM.yyyy", "nullValue": "-", "ignoreLeadingWhiteSpace": True}
    good = (1, DAY, Decimal("1.01")), (2, dt.date(2024, 3, 1), Decimal("1234.50")), (3, None, None)
    has(read(path, schema, **options), schema, *good, (None, None, None))
    assert read(path, schema, mode="DROPMALFORMED", **options).count() == 3
    bad = read(path, f"{schema}, _corrupt_record string", **options).select("_corrupt_record").dropna()
    has(bad, "_corrupt_record string", ("1.5,45000,n/a",))
    fails(read(path, schema, mode="FAILFAST", **options).collect, "schema.xlsx", "A4 is 1.5")
    assert read(path, treatEmptyValuesAsNulls=False).filter("d = ''").count() == 1
    fails(lambda: read(path, "n array<int>"), "Excel files have no columns of the type")
    path = xlsx(home / "times.xlsx", S=[["at", "took"], [MOMENT, dt.timedelta(hours=25, seconds=1.5)]])
    has(typed(path, timeZone="+02:00"), "at timestamp, took string", (MOMENT.replace(hour=8), "25:00:01.500"))
    has(read(path, "at timestamp_ntz", timeZone="+02:00"), "at timestamp_ntz", (MOMENT,))


def test_several_files_are_matched_by_names(home):
    for month, rows in enumerate(([["id", "n"], [1, 10]], [["N", "id"], [2.5, 2]], []), 1):
        (home / f"monthly/month={month}").mkdir(parents=True)
        xlsx(home / f"monthly/month={month}/{month}.xlsx", S=rows)
    (home / "monthly/month=1/~$1.xlsx").write_text("somebody has it open")
    monthly = str(home / "monthly")
    has(typed(monthly), "id int, n double, month int", (1, 10.0, 1), (2, 2.5, 2))
    both = f"{monthly}/*/[12].xlsx"
    has(read(both, "id int, n double"), "id int, n double", (1, 10.0), (2, 2.5))
    has(read(both, "a double, b int"), "a double, b int", (1.0, 10), (2.5, 2))
    has(typed(both, enforceSchema=True), "id double, n int", (1.0, 10), (2.5, 2))
    fails(read(both, "id int, count double").collect, "2.xlsx", "no column count")
    fails(read(both, "a int, b int", enforceSchema=False).collect, "no column a")
    names = read(both).select(F.substring_index(F.input_file_name(), "/", -1).alias("file"))
    has(names, "file string", ("1.xlsx",), ("2.xlsx",))
    other = xlsx(home / "other.xlsx", S=[["id", "m"], [3, 4]])
    fails(lambda: read([both, other]), "has the column n", "other.xlsx has not")
    spark.sql(f"CREATE TEMPORARY VIEW monthly USING excel OPTIONS (path '{monthly}', inferSchema 'true')")
    has(spark.sql("SELECT sum(n) AS n FROM monthly WHERE month = 2"), "n double", (2.5,))
    has(spark.sql(f"SELECT * FROM excel.`{other}`"), "id string, m string", ("3", "4"))


def test_what_cannot_be_done_is_refused(home):
    good = xlsx(home / "good.xlsx", S=[["a"], [1]])
    cut, text, large = (home / name for name in ("cut.xlsx", "text.xls", "large.xlsx"))
    cut.write_bytes(Path(good).read_bytes()[:2000])
    text.write_text("a\n1\n")
    with large.open("wb") as file:
        file.truncate(65 << 20)
    fails(lambda: read(str(cut)), "cut.xlsx", "damaged")
    fails(lambda: read(str(text)), "text.xls", "is no xlsx")
    fails(lambda: read(str(large)), "large.xlsx has 65 MiB", "64 MiB")
    has(typed([good, str(cut)], ignoreCorruptFiles=True), "a int", (1,))
    fails(lambda: read(good, sheet="T", ignoreCorruptFiles=True), "has no sheet T")
    fails(lambda: read(good, workbookPassword="hunter2"), "workbookPassword")
    fails(lambda: read(good, addColorColumns=True), "addColorColumns")
    fails(lambda: read(good, headr=True), "did you mean header?")
    for mode in ("overwrite", "ignore"):
        fails(lambda mode=mode: spark.range(1).write.save(good, "excel", mode), "writing as excel is not supported")
    assert read(good).count() == 1
    many = xlsx(home / "many.xlsx", S=[["n"], *([n] for n in range(20_000))])
    has(typed(many).selectExpr("count(*) c", "sum(n) s"), "c bigint, s bigint", (20_000, 199_990_000))
