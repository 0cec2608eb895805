using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Confd.Resources;

/// <summary>The user and group of a file, as numbers. The framework has no API for them.</summary>
internal readonly record struct FileOwner(uint User, uint Group)
{
    private const string Own = "-1";

    public static FileOwner Effective => new(LibC.GetUser(), LibC.GetGroup());

    /// <summary>True if the file exists. For a broken link the framework would also return true.</summary>
    public static bool IsFile(string path) => Of(path) is not null && File.Exists(path);

    /// <summary>Returns null if the file's properties cannot be read.</summary>
    public static FileOwner? Of(string path) => FileStatus.Of(path) is { } status ? new(status.User, status.Group) : null;

    /// <summary>Fails without the necessary rights. The caller ignores that, because the later comparison shows it.</summary>
    public bool TryApply(string path) => LibC.ChangeOwner(LibC.WorkingDirectory, path, User, Group, flags: 0) == 0;

    /// <summary>
    /// Converts the settings to numbers. They may be numbers or names from /etc/passwd and /etc/group. A missing value and -1 mean
    /// confd's own user and group.
    /// </summary>
    public static FileOwner Resolve(string? user, string? group) => new(
        user is null or Own ? LibC.GetUser() : Identifier(user, "/etc/passwd", "user"),
        group is null or Own ? LibC.GetGroup() : Identifier(group, "/etc/group", "group"));

    private static uint Identifier(string name, string database, string what) =>
        UserDatabase.TryFindId(database, name) ?? throw new ConfdException($"unknown {what} {name} (not in {database})");
}
