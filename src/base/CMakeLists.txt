target_sources(holdfast_objects PRIVATE
  base64url.c buffer.c error.c heap.c hex.c id.c name.c options.c prefixes.c redact.c sha256.c unicode.c
  time/clock.c time/date.c time/duration.c
  threads/bell.c threads/blocking.c threads/chore.c threads/fair_mutex.c threads/fork_gate.c threads/loop.c
  threads/process_stats.c threads/thread.c
  io/file.c io/resolve.c
  url/driver_strings.c url/host_list.c url/ignored_options.c url/login.c url/password.c url/tls_config.c url/url.c
  url/url_options.c url/url_paste.c)
if(WIN32)
  target_sources(holdfast_objects PRIVATE threads/fork_none.c)
else()
  target_sources(holdfast_objects PRIVATE threads/fork.c)
endif()
