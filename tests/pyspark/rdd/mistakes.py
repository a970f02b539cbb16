from operator import add

from pyspark import SparkContext
from pyspark.sql import SparkSession

sc = SparkContext.getOrCreate()
spark = SparkSession(sc)
numbers, nothing, total = sc.range(6), sc.parallelize([]), sc.accumulator(0)
mistakes = [
    (lambda: nothing.reduce(add), "empty RDD"),
    (nothing.first, "RDD is empty"),
    (nothing.toDF, "RDD is empty"),
    (lambda: numbers.map(lambda n: numbers.count()).collect(), "RDD_TRANSFORM_ONLY_VALID_ON_DRIVER"),
    (lambda: numbers.map(lambda n: sc.range(n)).collect(), "CONTEXT_ONLY_VALID_ON_DRIVER"),
    (lambda: numbers.map(lambda n: total.value).collect(), "VALUE_NOT_ACCESSIBLE"),
    (lambda: numbers.map(lambda n: next(iter([]))).collect(), "StopIteration"),
    (lambda: numbers.filter(lambda n: next(iter([]))).count(), "StopIteration"),
    (lambda: numbers.keyBy(bool).reduceByKey(lambda a, b: next(iter([]))).count(), "StopIteration"),
    (lambda: numbers.reduceByKey(add).collect(), "cannot unpack"),
    (lambda: numbers.map(lambda n: ([n], n)).groupByKey().collect(), "unhashable"),
    (lambda: numbers.mapPartitions(lambda own: None).collect(), "TypeError"),
    (lambda: numbers.zip(sc.range(6, numSlices=5)), "same number of partitions"),
    (lambda: numbers.coalesce(0), "must be positive"),
    (lambda: numbers.sample(False, -1), "nonnegative"),
    (lambda: numbers.histogram([3, 1]), "should be sorted"),
    (lambda: numbers.pipe("false", checkCode=True).collect(), "PIPE_FUNCTION_EXITED"),
    (numbers.toDF, "CANNOT_INFER_SCHEMA_FOR_TYPE"),
    (lambda: numbers.map(lambda n: (n, None)).toDF(), "CANNOT_DETERMINE_TYPE"),
    (lambda: numbers.map(lambda n: (str(n),)).toDF("n int").collect(), "FIELD_DATA_TYPE_UNACCEPTABLE"),
    (lambda: sc.accumulator("text"), "No default accumulator param"),
    (lambda: numbers.colect(), "no attribute 'colect'"),
]
for mistake, words in mistakes:
    try:
        print(words, "but", mistake())
    except Exception as error:  # noqa: BLE001
        print(words, type(error).__name__, words in str(error))
