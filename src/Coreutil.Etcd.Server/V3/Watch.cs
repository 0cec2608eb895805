using System.Threading.Channels;

namespace Coreutil.Etcd.Server.V3;

/// <summary>A position in the history for one range. Only <see cref="WatchHub"/> changes it, under its lock.</summary>
/// <param name="behind">Gets the watch whenever it falls behind. It is there at most once.</param>
internal sealed class Watch(long id, KeyRange range, ChannelWriter<Watch> behind)
{
    public long Id => id;

    public KeyRange Range => range;

    public byte[] Prefix { get; } = range.CommonPrefix;

    /// <summary>The first revision that the watch has not taken. Unless it is behind, later ones may have passed it by.</summary>
    public long NextRevision { get; set; }

    /// <summary>The last revision that may have an event for it.</summary>
    public long LastRevision { get; private set; }

    public bool IsBehind { get; private set; }

    public void FallBehind(long firstRevision, long lastRevision)
    {
        LastRevision = lastRevision;
        if (!IsBehind)
        {
            (IsBehind, NextRevision) = (true, Math.Max(NextRevision, firstRevision));
            behind.TryWrite(this);
        }
    }

    public void AdvanceTo(long nextRevision)
    {
        (IsBehind, NextRevision) = (false, nextRevision);
        if (nextRevision <= LastRevision)
        {
            FallBehind(nextRevision, LastRevision);
        }
    }
}
