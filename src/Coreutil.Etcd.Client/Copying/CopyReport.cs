namespace Coreutil.Etcd.Client.Copying;

/// <summary>What a copy has done so far.</summary>
public sealed class CopyReport
{
    /// <summary>What it does now, as in "read the source".</summary>
    public string Step { get; internal set; } = "";

    /// <summary>The target may have a part of the data.</summary>
    public bool IsPartial { get; internal set; }

    public long Revision { get; internal set; }

    public long TargetRevision { get; internal set; }

    public long Keys { get; internal set; }

    public int Leases { get; internal set; }

    public int Roles { get; internal set; }

    public int Users { get; internal set; }

    /// <summary>What was not carried, or has another form now.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>What has happened in the source after <see cref="Revision"/>.</summary>
    public List<string> LaterChanges { get; } = [];
}
