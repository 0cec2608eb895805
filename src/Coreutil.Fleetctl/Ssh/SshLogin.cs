namespace Coreutil.Fleetctl.Ssh;

/// <summary>One way to log in to a host.</summary>
/// <param name="Host">The name as the user has typed it, which may be an alias of OpenSSH's configuration.</param>
internal sealed record SshLogin(string User, string Host, int Port)
{
    /// <summary>The files of OpenSSH that may vouch for the host's key beside fleetctl's own.</summary>
    public string[] OtherKnownHosts { get; init; } = [];

    /// <summary>Upstream fleetctl asks for an ECDSA key first. A host that is known only by other types must not be asked for it.</summary>
    public bool PrefersEcdsa { get; init; } = true;

    /// <summary>The private keys that ssh would not try by itself.</summary>
    public string[] IdentityFiles { get; init; } = [];

    /// <summary>The configuration has a <c>RemoteCommand</c>, beside which ssh refuses any other command.</summary>
    public bool HasRemoteCommand { get; init; }

    /// <summary>The configuration forwards ports, which each of fleetctl's logins would try to open again.</summary>
    public bool HasForwardings { get; init; }

    /// <summary>The configuration lets connections share one login, which keeps the groups that the user had at its beginning.</summary>
    public bool IsShared { get; init; }

    /// <summary>The configuration trusts the first key of a host without a question.</summary>
    public bool AcceptsNewKey { get; init; }

    /// <summary>The connection passes another host, which sees the logins for all hosts behind it.</summary>
    public bool HasJumpHost { get; init; }
}
