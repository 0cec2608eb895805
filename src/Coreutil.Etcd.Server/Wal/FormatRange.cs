namespace Coreutil.Etcd.Server.Wal;

/// <summary>The numbers of the formats of one kind that a release reads.</summary>
internal readonly record struct FormatRange(int Oldest, int Newest)
{
    public bool Contains(int format) => format >= Oldest && format <= Newest;

    /// <summary>The formats that both ranges contain.</summary>
    public FormatRange Intersect(FormatRange other) => new(Math.Max(Oldest, other.Oldest), Math.Min(Newest, other.Newest));

    /// <summary>The error for a format that is not in this range.</summary>
    /// <param name="place">The file or message that has the format.</param>
    /// <param name="kind">log, command or snapshot.</param>
    public WalException Refusal(string place, string kind, int format) =>
        new($"{place} has {kind} format {format}, this release reads {this}: use the release that wrote it; nothing was changed");

    public override string ToString() => Oldest == Newest ? $"{Newest}" : $"{Oldest} to {Newest}";
}
