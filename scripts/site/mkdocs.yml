# The settings of the site. collect.py adds the navigation.
site_name: coreutil
docs_dir: pages
# The links name files, so the site works on any web server, and below any path.
use_directory_urls: false
theme:
  name: material
  # The site loads nothing from other hosts.
  font: false
  features: [navigation.top, search.highlight]
  palette:
    - { primary: blue grey, accent: blue }
extra_css: [site.css]
extra_javascript: [site.js]
extra:
  generator: false
plugins:
  - search:
      # A setting is found without its value, as in Surge=true. A dash separates nothing, so --public-key finds only that option.
      separator: '[\s=/(),\[\]]+'
markdown_extensions:
  - attr_list
  - tables
  - sane_lists
  - pymdownx.highlight: { use_pygments: false }
  - pymdownx.superfences
  - toc:
      permalink: true
      # The links of the manual are written for the anchors of GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
