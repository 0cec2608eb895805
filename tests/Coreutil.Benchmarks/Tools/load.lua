-- The script for wrk. Its arguments select the load:
--   get                reads the URL
--   put KEYS BYTES     writes these keys below the URL again and again
--   fill KEYS BYTES    creates these keys in 100 directories below the URL, and ends
local ffi = require("ffi")
ffi.cdef("int getpid(void); int kill(int, int);")
local SIGINT = 2

local function put(key, bytes)
  return wrk.format("PUT", wrk.path .. "/" .. key, { ["Content-Type"] = "application/x-www-form-urlencoded" }, "value=" .. string.rep("v", bytes))
end

function init(args)
  local mode, keys, bytes = args[1], tonumber(args[2]), tonumber(args[3])
  local sent, created = 0, 0
  if mode == "put" then
    local requests = {}
    for key = 0, keys - 1 do requests[key] = put(key, bytes) end
    function request()
      sent = sent + 1
      return requests[sent % keys]
    end
  elseif mode == "fill" then
    local pattern = put("%d/key-%d", bytes)
    function request()
      sent = sent + 1
      return pattern:format(sent % keys % 100, sent % keys)
    end
    function response(status)
      if status == 201 then created = created + 1 end
      if created == keys then
        -- Only a signal ends wrk before its duration.
        wrk.thread:stop()
        ffi.C.kill(ffi.C.getpid(), SIGINT)
      end
    end
  end
end

function done(summary, latency)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"Requests":%d,"Errors":%d,"Seconds":%f,"P50":%f,"P99":%f}',
    summary.requests, errors, summary.duration / 1e6, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3))
end
