# SPDX-License-Identifier: MIT
# Zensical's settings. make_site.py adds the navigation, and the values of release.conf.
site_name: Holdfast
site_description: Locks that hold across machines, and guards that keep your data right when a lock fails
use_directory_urls: false # so that the site also opens from the disk
validation: false # check.py does that, and also sees the references
plugins:
  - search:
      enabled: false # search/ replaces it
markdown_extensions:
  - attr_list
  - toc:
      permalink: true
extra:
  generator: false
extra_css: [assets/manual.css]
extra_javascript: [assets/search.js]
theme:
  custom_dir: theme
  font: false # it would come from another server
  favicon: assets/icon.svg
  logo: assets/icon.svg
  features: [content.code.copy, navigation.footer, navigation.sections, toc.follow]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
