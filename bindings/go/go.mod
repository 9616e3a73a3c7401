module holdfast

go 1.27
