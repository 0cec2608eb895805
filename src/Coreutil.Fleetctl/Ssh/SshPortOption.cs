using System.CommandLine;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>The option <c>--ssh-port</c>. Its default gives way to OpenSSH's configuration.</summary>
internal sealed class SshPortOption : Option<int>
{
    public SshPortOption(string description = "Connect to remote hosts over SSH using this TCP port.")
        : base("--ssh-port")
    {
        Description = description;
        DefaultValueFactory = _ => SshSettings.DefaultPort;
    }

    /// <summary>Returns null unless the user has typed it.</summary>
    public int? Read(ParseResult parsed) => parsed.GetResult(this) is { Implicit: false } ? parsed.GetValue(this) : null;
}
