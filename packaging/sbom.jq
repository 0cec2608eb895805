# Converts the lock file of the program to a CycloneDX list of the foreign code in the binary. package.sh passes the variables.
def dotnet($kind; $name; $number): { type: $kind, name: $name, version: $number };

first(.dependencies[]) as $packages
| {
  bomFormat: "CycloneDX",
  specVersion: "1.5",
  version: 1,
  metadata: {
    timestamp: $created,
    component: {
      type: "application", name: "coreutil", version: $version,
      licenses: [{ license: { id: "Apache-2.0" } }],
      hashes: [{ alg: "SHA-256", content: $sum }]
    }
  },
  components: [
    # The compiler and the trimmer are not in the binary. The runtime has the version of the compiler.
    ($packages | to_entries[] | select(.value.type != "Project" and (.key | test("ILCompiler|ILLink") | not)) | dotnet("library"; .key; .value.resolved)),
    (("NETCore", "AspNetCore")
      | dotnet("framework"; "Microsoft.\(.).App.Runtime.\($runtime)"; $packages["Microsoft.DotNet.ILCompiler"].resolved)),
    ($libraries | split("\n")[] | split(" ")
      | { type: "library", name: .[0], version: .[1], purl: "pkg:deb/\(.[2])/\(.[0])@\(.[1] | @uri)" })
  ]
}
