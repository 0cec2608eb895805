using System.Collections.Immutable;

namespace Coreutil.CloudInit;

/// <summary>The decoded and checked content of a cloud-config file.</summary>
public sealed record CloudConfig
{
    public string Hostname { get; init; } = "";

    /// <summary>SSH keys for the user <c>core</c>.</summary>
    public ImmutableArray<string> AuthorizedKeys { get; init; } = [];

    public ImmutableArray<ConfigUser> Users { get; init; } = [];

    public ImmutableArray<ConfigFile> Files { get; init; } = [];

    public ImmutableArray<ConfigUnit> Units { get; init; } = [];

    /// <summary>Settings of the update programs of CoreOS and Flatcar, by their name in update.conf.</summary>
    public ImmutableSortedDictionary<string, string> Updates { get; init; } = ImmutableSortedDictionary<string, string>.Empty;

    /// <summary>If true, /etc/hosts gets the machine's name.</summary>
    public bool ManagesHosts { get; init; }
}

public sealed record ConfigUser
{
    public string Name { get; init; } = "";

    public string PasswordHash { get; init; } = "";

    public ImmutableArray<string> AuthorizedKeys { get; init; } = [];

    /// <summary>Options of useradd. They are used only if the user is new.</summary>
    public ImmutableArray<string> Options { get; init; } = [];
}

public sealed record ConfigFile
{
    public string Path { get; init; } = "";

    public ImmutableArray<byte> Content { get; init; } = [];

    /// <summary>Null if the file belongs to the user that writes it.</summary>
    public FileOwner? Owner { get; init; }

    public UnixFileMode Mode { get; init; } = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
}

public sealed record ConfigUnit
{
    public string Name { get; init; } = "";

    public string Content { get; init; } = "";

    public ImmutableArray<(string Name, string Content)> DropIns { get; init; } = [];

    /// <summary>If true, the unit file is deleted at the next boot.</summary>
    public bool IsRuntime { get; init; }

    public bool IsEnabled { get; init; }

    public bool IsMasked { get; init; }

    /// <summary>A command of systemctl, or an empty text.</summary>
    public string Command { get; init; } = "";

    /// <summary>If true, the unit is skipped if the machine does not have it.</summary>
    public bool IsOptional { get; init; }

    /// <summary>True for files of systemd-networkd, which are in their own directory.</summary>
    public bool IsNetwork => System.IO.Path.GetExtension(Name) is ".network" or ".netdev" or ".link";
}
