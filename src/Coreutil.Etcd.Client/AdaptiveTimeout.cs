namespace Coreutil.Etcd.Client;

/// <summary>
/// A timeout that grows while etcd is slow. An abandoned request costs etcd as much as an answered one, and is sent again. With a fixed
/// timeout, many clients would therefore keep an overloaded etcd overloaded for ever.
/// </summary>
internal sealed class AdaptiveTimeout(TimeSpan shortest, TimeSpan longest, TimeProvider time)
{
    private const int Factor = 4;
    private static readonly TimeSpan _memory = TimeSpan.FromMinutes(1);
    private volatile Extension? _extension;

    public TimeSpan Current => _extension is { } last && time.GetElapsedTime(last.Timestamp) < _memory ? last.Timeout : shortest;

    /// <summary>Takes the time for which a request has waited, whether it got an answer or not.</summary>
    public void Observe(TimeSpan waited)
    {
        var wanted = Factor * waited < longest ? Factor * waited : longest;
        if (wanted > shortest && wanted >= Current)
        {
            _extension = new(wanted, time.GetTimestamp());
        }
    }

    private sealed record Extension(TimeSpan Timeout, long Timestamp);
}
