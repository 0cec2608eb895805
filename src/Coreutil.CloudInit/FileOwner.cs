using Coreutil.Core.Linux;

namespace Coreutil.CloudInit;

/// <summary>The owner of a file in the forms of chown, which upstream coreos-cloudinit calls. Its parts are names or numbers.</summary>
public sealed record FileOwner
{
    public const string Forms = "USER, USER:GROUP, USER: or :GROUP";

    private readonly string _user;

    /// <summary>Null without a colon. Empty after a colon, which stands for the group of the user.</summary>
    private readonly string? _group;

    private FileOwner(string user, string? group) => (_user, _group) = (user, group);

    /// <summary>Returns null if no machine has such an owner.</summary>
    public static FileOwner? Parse(string text)
    {
        string[] names = text.Split(':');
        bool isWellFormed = names.Length <= 2 && !text.Any(letter => char.IsWhiteSpace(letter) || char.IsControl(letter) || letter == ',');
        return isWellFormed ? new(names[0], names.ElementAtOrDefault(1)) : null;
    }

    /// <summary>Returns the IDs to set. Null keeps the one that a new file has.</summary>
    /// <exception cref="CloudInitException">The machine lacks the user or the group.</exception>
    public (uint? User, uint? Group) FindIds(UserDatabase users)
    {
        // The old form USER.GROUP counts only if no user has the whole name.
        if (_group is null && _user.Split('.', 2) is [var name, var group] && users.TryFindUser(_user) is null)
        {
            bool isOldForm = name.Length == 0 || users.TryFindUser(name) is not null;
            return isOldForm ? new FileOwner(name, group).FindIds(users) : throw UnknownUser();
        }

        var user = _user.Length == 0 ? null : users.TryFindUser(_user) ?? throw UnknownUser();
        return _group switch
        {
            null => (user?.Id, null),
            "" => (user?.Id, user?.GroupId),
            _ => (user?.Id, users.TryFindGroup(_group) ?? throw new CloudInitException($"unknown group {_group}")),
        };
    }

    private CloudInitException UnknownUser() => new($"unknown user {_user}");
}
