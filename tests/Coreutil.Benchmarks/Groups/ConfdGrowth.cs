using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>How a single run of confd grows with the keys that a template searches, and with the resources that read one file.</summary>
internal sealed class ConfdGrowth(Bench bench, Contender confd)
{
    private const int KeysOfService = 3;
    private const int KeysOfResource = 20;

    private const string NestedGets = """
        {{range lsdir "/s"}}{{range gets (printf "/s/%s/*" .)}}{{.Value}}
        {{end}}{{end}}
        """;

    private const string NestedLs = """
        {{range ls "/s"}}{{range ls (printf "/s/%s" .)}}{{.}}
        {{end}}{{end}}
        """;

    private const string AllValues = """
        {{range getvs "/*"}}{{.}}
        {{end}}
        """;

    private readonly string _directory = bench.NewPath("confd");

    public static void Measure(Bench bench, Contender confd)
    {
        foreach (int services in bench.Scale.Services)
        {
            string size = $"{services * KeysOfService:N0} keys";
            new ConfdGrowth(bench, confd).Run($"{size}: gets inside lsdir", NestedGets, services, KeysOfService, ["/"]);
            new ConfdGrowth(bench, confd).Run($"{size}: ls inside ls", NestedLs, services, KeysOfService, ["/"]);
        }

        foreach (int resources in bench.Scale.Resources)
        {
            string[] prefixes = [.. Enumerable.Range(0, resources).Select(Service)];
            new ConfdGrowth(bench, confd).Run($"{resources:N0} resources from one file", AllValues, resources, KeysOfResource, prefixes);
        }
    }

    /// <summary>The names have one length, because the file backend takes /s/1 as a prefix of /s/10 too.</summary>
    private static string Service(int number) => $"/s/{number:D6}";

    /// <summary>There is a resource for each prefix, and together they write a line for each key.</summary>
    private void Run(string row, string template, int services, int keysOfEach, string[] prefixes)
    {
        Array.ForEach(["conf.d", "templates", "files"], name => Directory.CreateDirectory($"{_directory}/{name}"));
        File.WriteAllText($"{_directory}/templates/t.tmpl", template);
        var keys = Enumerable.Range(0, services * keysOfEach).Select(number => $"{Service(number / keysOfEach)}/{number % keysOfEach}: v");
        File.WriteAllLines($"{_directory}/keys.yml", keys);
        foreach (var (number, prefix) in prefixes.Index())
        {
            File.WriteAllText($"{_directory}/conf.d/{number}.toml", $"""
                [template]
                src = "t.tmpl"
                dest = "{_directory}/files/{number}"
                prefix = "{prefix}"
                keys = ["/"]
                """);
        }

        string[] arguments = ["-onetime", "-confdir", _directory, "-backend", "file", "-file", $"{_directory}/keys.yml"];
        Hyperfine.Record(bench, confd, row, arguments);
        int lines = Directory.GetFiles($"{_directory}/files").Sum(file => File.ReadAllLines(file).Length);
        Bench.Require(lines == services * keysOfEach, $"confd wrote {lines} lines for {row}");
    }
}
