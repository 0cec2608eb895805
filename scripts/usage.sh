# shellcheck shell=bash
# The lists of verbs. build.sh reads this file, and provides its functions.

print_everyday_verbs() {
  cat <<'TEXT'
usage: ./build.sh VERB
  run [--once]      run a node, three paas-monitors and nginx; --once checks each step and ends
  check             check the format, lint the scripts, build, and run the unit tests
  test              check, and test each program on loopback; needs only the .NET SDK, and names what it has to skip
  test PATTERN      run the tests whose NAMESPACE.CLASS.METHOD matches a regular expression, in any case
  test-system       run the slowest unit tests, and test the native binary with systemd, Docker, browsers and the guides (needs root)
  package           make a .tar.gz, a .deb, a container image and an SBOM in out/release
  clean             remove everything that was built
  help              list the other verbs too: for releases, single stages, long tests and benchmarks
TEXT
}

print_all_verbs() {
  print_everyday_verbs
  cat <<'TEXT'

Other verbs:
  build             compile everything, without the native binary
  test-system PATTERN
                    like test PATTERN, but always with the native binary
  stage NAME …      run these stages of CI alone: lint, build, unit and loopback of test;
                    publish, unit-system, etcd, unitd, fleet, containers, sites, guides, releases and other of test-system
  publish           make out/coreutil (one static binary) and its links in out/bin
  publish --arch A  make out/A/coreutil for the architecture arm64 or x86-64
  install DESTDIR   install the binary, links, units, man pages and completions below DESTDIR
  package --arch A  make the packages for that architecture
  package --client  make fleetctl for macOS on arm64 and x86-64 in out/release
  release --key FILE
                    make all these packages from a clean commit, and sign their list of checksums with this key of ssh
  audit [SBOM]      look up the libraries of this tree, or of a release, in the known advisories (needs the internet)
  docs              make a searchable site from the manual and the manual pages in out/site
  run --etcd URL    run the example on an existing etcd
  record            save this commit's flags, routes, JSON fields and data in tests/releases, so that later commits keep them (needs root)

Long tests:
  test-long [STAGE …]
      run all that CI leaves out, or these stages of it, and end with one table; --list shows the verbs of each stage (needs root)
  faults [--rounds N] [--seed S]
      kill, freeze, cut off and slow down real etcd members under load, and check the clients' histories (needs root)
  simulate [--seeds N] [--from S]
      run etcd clusters on simulated networks and disks, one for each seed (default: 10000 new seeds)
  simulate --target fleet [--seeds N] [--from S]
      run simulated fleets, and check that no unit runs twice or is lost, and no operation harms a service (default: 500 new seeds)
  simulate --target user|user-nodes [--seeds N] [--from S]
      let a random user type every changing command, and check data, jobs, routes and exit codes: on simulated machines (default: 1000
      new seeds), or as root on real nodes (default: 20)
  simulate --target mistakes
      plant mistakes in simulated fleets, also those that few seeds reveal, and check that the simulation detects each one
  fuzz [--target etcd] [--operations N] [--seed S]
      send random requests of both APIs, and compare the answers with upstream etcd (ORIGINALS names a directory with an etcd 2.3)
  fuzz --target template [--seconds N] [--seed S]
      render random templates, and check that confd always ends
  fuzz --target snapshot [--seconds N] [--seed S]
      damage a database of upstream etcd at random, and check that its restore ends with a store or a clear error
  fuzz --target unitd [--seconds N] [--seed S]
      give unitd random unit files and notifications, and check that it still answers
  fuzz --target scenarios [--seed S]
      run 40 random scenarios under unitd and under systemd, and compare them (needs root)
  fuzz --target ingress [--seconds N] [--seed S]
      send random requests through the ingress, nginx and Caddy, and check that each arrives once, alone and unchanged (needs micromamba)
  soak [--rounds N]
      kill etcd under load many times, and check that no acknowledged write is lost; let 10000 watchers return at once
  soak --target memory [--limit cgroup|machine]
      send the largest requests to full members in a cgroup of 512 MiB and on an imitated machine of 1 GB (needs root, TMPDIR on a disk)
  soak --target growth [--rounds N]
      deploy, upload, run, fire and follow logs 3000 times, and check that descriptors, threads, keys, disk and memory stay flat
      (N is at least 200, because the lists of events and deployments must be full after the first half)
  soak --target footprint
      check that the binary and an idle node's private memory are less than 5% above tests/footprint.txt (needs root)
  soak --target backups [--rounds N]
      audit 20 backups of three busy databases, crash each machine at each step of a move and a restore, and fill the disks (needs root)
  soak --target restarts [--rounds N]
      restart or kill fleetd 200 times beside a busy Docker, and check that a healthy container is never withdrawn (needs root)
  soak --target alerts
      cause the alerts on three members and a worker, and compare a receiver with Prometheus (needs root, and takes 15 minutes)
  soak --target visitors
      break sites in each way beside their visitors, exhaust a node's memory, and release a Vite build ten times (needs root)
  soak --target outages
      cut the power 20 times and pull 10 cables under a site with PostgreSQL, and count its pauses and lost rows (needs root)
  soak --target laptop
      let 50 previews expire, and cut ssh at each step of an upgrade (needs root)
  soak --target rented
      follow the start pages behind ufw, an ssh alias and sudo on Debian's unstable branch, and move three members (needs root)
  soak --target downgrade
      go up from the last release, down and up again with backups at each stage, and then recover from them (needs root)
  soak --target failover
      deploy that database, reboot and replace its machines, move its address, and check the forecast of outages (needs root)
  soak --target postgres
      stall that database, fill its disks, update its recipe, and upgrade it to a new major version (needs root)
  soak --target archive
      take that database's bucket away, and recover it to a point in time and from the loss of all disks (needs root)
  soak --target store
      move Vendure in with Redis and uploads, put it back in time, and fail the power, link and disk of each machine (needs root)
  soak --target matrix [--cells PATTERN]
      break the power, disk, links and daemons of a machine in each role of that site, and time the visits and the alerts (needs root)
      (PATTERN is a regular expression for FAULT/ROLE, such as disk-hangs/address; all cells take two and a half hours)
  soak --target calm [--minutes N]
      run that site for 20 minutes beside 20 busy processes, and check that nothing restarts, moves or raises an alert (needs root)
  soak --target power [--cells PATTERN] [--rounds N]
      cut the power on ext4 and XFS after each changing command, and N times within it (needs root; PATTERN is as in deploy/xfs)
  soak --target damage [--cells PATTERN]
      flip, empty and delete each kind of file on one of three machines (needs root; PATTERN is as in roster.json/flip)
  soak --target lengthy
      run the tests for which CI has no time, such as the guides to production and to failover (needs root)
  soak --target repetitions
      run the system tests that repeat the path of another one, such as on a second store or engine (needs root)
  kubernetes
      run kube-apiserver and kubectl on three members, and kill them in turn (needs root and micromamba)
  vagrant
      boot examples/vagrant with real Vagrant in containers, and follow its tutorials through an ssh agent (needs root)
  arm64
      build for arm64, and test that binary under QEMU
  client
      check the packages for macOS, and compare the uploads of the same client on x86-64 and on arm64 under QEMU
  signed-release
      make a whole release with a new key, and verify and install it from a web server on loopback
  vm [--arch A]
      boot Debian 13's kernel with only cgroup v2 under QEMU, and test unitd and a node there, also for the other architecture
  debian13
      build the packages in a minimal Debian 13, and test that binary (needs root)
  bench [--quick] [--target limits,etcd,cluster,watchers,keys,v3,etcdctl,confd,fleet,fleet-idle,fleetctl,deploy,units,…]
      compare the speed with the upstream programs in ORIGINALS, and write docs/reference/performance.md;
      --quick uses tiny sizes and writes only to out
  bench --target page
      write docs/reference/performance.md again from the samples in out/bench
TEXT
}
