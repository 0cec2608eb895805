using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Cluster.Callers;

/// <summary>A request of callers.txt, which describes its own format.</summary>
internal sealed record RouteRow(string Server, string Method, string Pattern, string? Body = null)
{
    public string[] Admitted { get; private init; } = [];

    public string Target => string.Concat(Pattern.Split('{', '}'));

    public static List<RouteRow> ReadTable()
    {
        var rows = new List<RouteRow>();
        var (server, admitted) = ("", Array.Empty<string>());
        foreach (string line in File.ReadLines(Path.Combine(Repository.Root, "tests/Coreutil.Tests/Cluster/Callers/callers.txt")))
        {
            string[] words = line.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (words is [var name, "admits", .. var callers])
            {
                (server, admitted) = (name, callers);
            }
            else if (words is [var methods, var path, .. var body])
            {
                var row = new RouteRow(server, methods, path, body.SingleOrDefault()) { Admitted = admitted };
                rows.AddRange(methods.Split(',').Select(method => row with { Method = method }));
            }
        }

        return rows;
    }

    public bool Covers(string method, string path) => method == Method && PathTemplate.Fits(Pattern, path);

    public override string ToString() => $"{Server} {Method} {Pattern} {Body}";
}
