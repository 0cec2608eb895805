using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcd;

/// <summary>A flag of the daemon.</summary>
/// <param name="Section">The section of the help that shows the flag. Empty: the upstream form of the help omits the flag.</param>
internal sealed record EtcdFlag(string Section, string Name, string Default, string Description, EtcdFlagKind Kind = EtcdFlagKind.Text)
{
    /// <summary>The environment variable of the flag, such as <c>ETCD_LISTEN_CLIENT_URLS</c> for <c>listen-client-urls</c>.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>Why the flag has nothing to do. Null if it works or is refused.</summary>
    public string? Note { get; init; }

    /// <summary>Why the flag is refused unless it is empty or false, and what to do instead.</summary>
    public string? Remedy { get; init; }

    /// <summary>The present name of a flag that etcd 3.6 has renamed.</summary>
    public string? RenamedTo { get; init; }

    public bool IsForSecurity => Section == "security";

    public Option ToOption() => Kind switch
    {
        EtcdFlagKind.Boolean => new Option<bool>("--" + Name) { Description = Description, HelpName = Default },
        EtcdFlagKind.Number => new Option<ulong>("--" + Name) { Description = Description, HelpName = Default },
        EtcdFlagKind.List => new Option<string[]>("--" + Name) { Description = Description, HelpName = Default },
        EtcdFlagKind.Ignored => new GoIgnoredOption("--" + Name),
        // The form --name= sets an empty value.
        _ => new Option<string>("--" + Name) { Description = Description, HelpName = Default, Arity = ArgumentArity.ZeroOrOne },
    };
}

internal enum EtcdFlagKind
{
    Text,
    Boolean,
    Number,

    /// <summary>A number that may be negative.</summary>
    Signed,

    /// <summary>A duration of Go, such as <c>5s</c>.</summary>
    Duration,

    /// <summary>A comma-separated list. A repeated flag adds to the list. For all other kinds, the last value is used.</summary>
    List,

    /// <summary>A flag of an older release. It accepts any value and has no effect.</summary>
    Ignored,
}
