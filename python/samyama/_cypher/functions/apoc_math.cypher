// The greatest integer.
apoc.math.maxLong() :: INTEGER
    9223372036854775807

// The smallest integer.
apoc.math.minLong() :: INTEGER
    -9223372036854775808

// The greatest 32-bit integer.
apoc.math.maxInt() :: INTEGER
    2147483647

// The smallest 32-bit integer.
apoc.math.minInt() :: INTEGER
    -2147483648

// The greatest float.
apoc.math.maxDouble() :: FLOAT
    1.7976931348623157e308

// The smallest float above 0.
apoc.math.minDouble() :: FLOAT
    4.9e-324

// The same as sinh().
apoc.math.sinh(value :: FLOAT) :: FLOAT
    sinh(value)

// The same as cosh().
apoc.math.cosh(value :: FLOAT) :: FLOAT
    cosh(value)

// The same as tanh().
apoc.math.tanh(value :: FLOAT) :: FLOAT
    tanh(value)

// The logistic function.
apoc.math.sigmoid(value :: FLOAT) :: FLOAT
    1 / (1 + exp(-value))
