module examples

go 1.27

require holdfast v0.0.0

replace holdfast => ../
