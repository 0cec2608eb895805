using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>A secret that a unit gets in its environment.</summary>
/// <param name="Name">The variable. Null: the secret is a whole environment file.</param>
public sealed record SecretVariable(string? Name, string Secret)
{
    /// <summary>Reads <c>VARIABLE=SECRET</c>. Returns null for any other text.</summary>
    public static SecretVariable? Parse(string text) =>
        text.Split('=') is [var name, var secret] && EnvironmentText.IsName(name) && SecretVersion.IsName(secret)
            ? new(name, secret)
            : null;

    public static SecretVariable? ParseFile(string text) => SecretVersion.IsName(text) ? new(Name: null, text) : null;
}
