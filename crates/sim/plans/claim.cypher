CREATE (:Claim {key: $key})
