namespace Coreutil.Benchmarks.Report;

/// <summary>The figures of one program in all rounds.</summary>
public sealed record Series(string Program, Role Role, double[] Values)
{
    public double Median => Statistics.Median(Values);
}

/// <summary>Compares the samples of one measurement.</summary>
public sealed class Row(Sample[] samples)
{
    public string Name => samples[0].Row;

    public string Unit => samples[0].Unit;

    public Series Ours { get; } = SeriesOf([.. samples.Where(sample => sample.Role == Role.Ours)])!;

    public Series? Peer { get; } = SeriesOf([.. samples.Where(sample => sample.Role == Role.Peer)]);

    public Series? SecondPeer { get; } = SeriesOf([.. samples.Where(sample => sample.Role == Role.SecondPeer)]);

    public double? Ratio => Peer is not null && Peer.Values.All(value => value > 0) ? Ours.Median / Peer.Median : null;

    /// <summary>The ratios of the single rounds. A row without a ratio has its own values here.</summary>
    public double[] Rounds => Ratio is null ? Ours.Values : [.. Ours.Values.Zip(Peer!.Values, (ours, peer) => ours / peer)];

    /// <summary>Returns the same measurement with the second peer in place of the first.</summary>
    public Row BesideSecondPeer()
    {
        var kept = samples.Where(sample => sample.Role != Role.Peer);
        return new([.. kept.Select(sample => sample.Role == Role.SecondPeer ? sample with { Role = Role.Peer } : sample)]);
    }

    private static Series? SeriesOf(Sample[] own) => own is [var first, ..] ? new(first.Program, first.Role, [.. own.Select(sample => sample.Value)]) : null;
}
