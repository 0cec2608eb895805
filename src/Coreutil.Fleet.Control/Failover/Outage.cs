namespace Coreutil.Fleet.Failover;

/// <summary>What the loss of one machine would take down.</summary>
/// <param name="Name">The host name, or empty.</param>
public sealed record MachineLoss(string Machine, string Name, Outage[] Outages)
{
    /// <summary>Names the members of etcd that may be on this machine, which the outages leave out. Null if there are none.</summary>
    public string? Warning { get; init; }
}

/// <summary>What ends an outage. A later value takes longer.</summary>
public enum Recovery
{
    /// <summary>The public address or the load balancer chooses another ingress.</summary>
    Address,

    /// <summary>The primary turns to another standby.</summary>
    Standby,
    Promotion,
    Move,

    /// <summary>The machine returns, or a user replaces it.</summary>
    Machine,
}

/// <param name="Subject">A route, a service, <see cref="Etcd"/> or <see cref="Ingress"/>.</param>
/// <param name="Duration">The <see cref="Recovery"/> in words.</param>
/// <param name="Advice">The setting or command that would help, or null.</param>
public sealed record Outage(string Subject, Recovery Recovery, string Duration, string Cause, string? Advice = null)
{
    public const string Etcd = "etcd";
    public const string Ingress = "ingress";

    /// <summary>The machine has the only copy of the data.</summary>
    public bool NeedsBackup { get; init; }

    /// <summary>The time of the snapshot that a restore would take. Null if there is none.</summary>
    public DateTimeOffset? LastBackup { get; init; }

    /// <summary>The service that takes the subject down with it, or null.</summary>
    public string? Service { get; init; }

    public string? App { get; init; }

    internal static Outage Lasting(string subject, string cause, string? advice = null) =>
        new(subject, Recovery.Machine, "until the machine is back", cause, advice);
}
