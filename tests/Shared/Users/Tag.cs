using System.Globalization;

namespace Coreutil.Tests.Shared.Users;

internal enum Role
{
    Database,
    Web,
    Daemon,
    Job,

    /// <summary>The command of a timer or socket that never fires.</summary>
    Triggered,
    Trigger,
}

internal enum Behaviour
{
    Good,

    /// <summary>A job that takes several seconds.</summary>
    Slow,

    /// <summary>It runs, and fails its check.</summary>
    Sick,

    /// <summary>It exits with 1.</summary>
    Broken,
}

/// <summary>A word in each file, which its program reports. It tells what the user means, whatever names fleet has chosen.</summary>
/// <param name="Data">The volume or directory as the file names it, or empty.</param>
internal sealed record Tag(string App, Role Role, Behaviour Behaviour, string Data, int Version = 0)
{
    public bool IsService => Role is Role.Database or Role.Web or Role.Daemon;

    public bool IsFaulty => Behaviour is Behaviour.Sick or Behaviour.Broken;

    public static Tag In(string text)
    {
        string[] parts = text[text.IndexOf("tag,", StringComparison.Ordinal)..].Split(',');
        int version = int.Parse(parts[5], CultureInfo.InvariantCulture);
        return new(parts[1], Enum.Parse<Role>(parts[2]), Enum.Parse<Behaviour>(parts[3]), parts[4], version);
    }

    public override string ToString() => $"tag,{App},{Role},{Behaviour},{Data},{Version},";
}
