shop:
  target: firesteel
  outputs:
    firesteel: { type: spark, method: session, host: unused, schema: shop }
