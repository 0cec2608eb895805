using System.Text.Json;
using System.Text.Json.Serialization;

namespace Coreutil.Benchmarks.Report;

public enum Role
{
    Ours,
    Peer,

    /// <summary>It has a column, and no part in the ratio.</summary>
    SecondPeer,
}

/// <summary>The figure of one program in one round.</summary>
public sealed record Sample(string Row, string Program, Role Role, double Value, string Unit);

public sealed record Origin(string Machine, DateOnly Date, string BinaryHash);

/// <summary>The samples of one group, in the order of their measurement.</summary>
public sealed record Result(string Group, Origin Origin, IReadOnlyList<Sample> Samples)
{
    private static readonly JsonSerializerOptions _json = new() { WriteIndented = true, Converters = { new JsonStringEnumConverter() } };

    public static Result Load(string path) => JsonSerializer.Deserialize<Result>(File.ReadAllText(path), _json)!;

    public void Save(string path) => File.WriteAllText(path, JsonSerializer.Serialize(this, _json));

    public Row[] Rows() => [.. Samples.GroupBy(sample => sample.Row).Select(samples => new Row([.. samples]))];
}
