-- For the scripts that Redis runs. A file names what it takes from another with "-- luacheck: read globals NAME".
std = "lua51"
read_globals = {"redis", "KEYS", "ARGV", "bit", "cjson", "cmsgpack", "struct"}
max_line_length = 120
files["**/part_*.lua"] = {ignore = {"211"}} -- the scripts that include a part use its definitions
