using System.CommandLine;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleetctl.Setup.Options;

/// <summary>The options that <c>coreutil setup</c> has, and a node lacks.</summary>
public sealed class SetupOptions
{
    public Option<string?> Bridges { get; } = new("--etcd-for-containers")
    {
        Description = "bridges, such as docker0, whose containers may read etcd on port 4001, and write all keys but those of fleet",
        HelpName = "BRIDGES",
    };

    public Option<string?> Backup { get; } = new("--backup")
    {
        Description = "send the cluster's daily backups to the restic repository in this secret",
        HelpName = "SECRET",
    };

    public Option<bool> Fence { get; } =
        new("--fence") { Description = "fence each unit that can move, also one with Port=; =false ends that" };

    public Option<bool> Rolling { get; } =
        new("--rolling") { Description = "take turns with other members, and wait for the cluster's health" };

    public Option<bool> AcceptMissing { get; } = CreateAcceptMissing();

    public Option[] All => [Bridges, Backup, Fence, Rolling, AcceptMissing];

    public static Option<bool> CreateAcceptMissing() =>
        new("--accept-missing") { Description = "go on without what an earlier reboot, setup or removal has left down" };

    /// <summary>Describes the first wrong value, or returns null.</summary>
    public string? FindError(ParseResult parsed) =>
        parsed.GetValue(Backup) is { Length: > 0 } secret && !SecretVersion.IsName(secret)
            ? $"--backup is not {SecretVersion.FormOfName}"
            : null;
}
