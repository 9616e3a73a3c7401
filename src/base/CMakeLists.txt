target_sources(holdfast_objects PRIVATE base64url.c bell.c buffer.c calendar.c clock.c date.c duration.c error.c
                                        fair_mutex.c file.c fork.c heap.c host_list.c id.c ignored_options.c login.c
                                        loop.c name.c options.c password.c resolve.c sha256.c thread.c tls_config.c
                                        url.c url_options.c url_paste.c zone.c zone_rule.c)
