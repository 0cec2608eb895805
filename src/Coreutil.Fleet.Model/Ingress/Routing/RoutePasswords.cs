using Coreutil.Core.Files;
using Coreutil.Proxy.Sites;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Judges a value of the secret of <c>RoutePassword=</c>.</summary>
public static class RoutePasswords
{
    private const string HashAdvice = "make the line with 'htpasswd -nB USER'";

    /// <summary>Returns why a value may not be meant, or null. The text continues a sentence that begins with the secret.</summary>
    /// <exception cref="InvalidDataException">A line is invalid.</exception>
    public static string? Check(byte[] value) => new UserList(Decode(value)) switch
    {
        { Error: { } error } => throw new InvalidDataException(error),
        { IsEmpty: true } => "has no line with USER:PASSWORD, so the site is closed to everybody",
        var users when (users.UserWithForeignHash ?? users.UserWithPossibleHash) is { } user =>
            $"may have a hash for {user}, but that text itself is the password: {HashAdvice}",
        { HasBlankAtColon: true } => "has a blank beside a colon, which is a part of the name or the password",
        { HasStrayText: true } => "has a name with = or a password with #, and all of a line counts: write only USER:PASSWORD",
        _ => null,
    };

    /// <summary>
    /// Like <see cref="Check"/>, for a value that is not stored yet. A stored one keeps its meaning, whatever it looks like.
    /// </summary>
    public static string? CheckNew(byte[] value) => new UserList(Decode(value)).UserWithForeignHash is { } user
        ? throw new InvalidDataException($"the line of {user} has a hash in a form that no ingress can check: {HashAdvice}")
        : Check(value);

    private static string Decode(byte[] value) => TextFile.Decode(value, "the secret").Text;
}
