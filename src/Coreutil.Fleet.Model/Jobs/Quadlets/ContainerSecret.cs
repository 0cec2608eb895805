using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>One value of <c>Secret=</c>, which names a secret of the cluster.</summary>
/// <param name="Target">The variable, or the file in the container.</param>
public sealed record ContainerSecret(string Name, string Target)
{
    public const string Directory = "/run/secrets";

    internal const string Form = "SECRET,type=env[,target=VARIABLE] or SECRET[,target=PATH][,uid=N][,gid=N][,mode=0400]";

    public bool IsVariable { get; private init; }

    public uint User { get; private init; }

    public uint Group { get; private init; }

    /// <summary>All may read by default, because only the image knows its user.</summary>
    public UnixFileMode Mode { get; private init; } = UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    public string File => Path.Combine(Directory, Target);

    /// <summary>Returns null for an invalid text.</summary>
    internal static ContainerSecret? Parse(string text)
    {
        ContainerSecret? secret = new("", "");
        foreach (string option in text.Split(','))
        {
            secret = secret?.With(option);
        }

        if (secret is null or { Name: "" })
        {
            return null;
        }

        string target = secret.Target.Length == 0 ? secret.Name : secret.Target;
        bool isValid = secret.IsVariable ? EnvironmentText.IsName(target) : !target.Contains(':', StringComparison.Ordinal);
        return isValid ? secret with { Target = target } : null;
    }

    private static bool IsId(string text, out uint id) => uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out id);

    private static bool IsMode(string text) => text is [_, _, _] or ['0', _, _, _] && !text.AsSpan().ContainsAnyExceptInRange('0', '7');

    private ContainerSecret? With(string option) => option.Split('=', 2) switch
    {
        [var name] when Name.Length == 0 => this with { Name = name },
        ["source", var name] => this with { Name = name },
        ["type", ("env" or "mount") and var type] => this with { IsVariable = type == "env" },
        ["target", var target] => this with { Target = target },
        ["uid", var text] when IsId(text, out uint user) => this with { User = user },
        ["gid", var text] when IsId(text, out uint group) => this with { Group = group },
        ["mode", var text] when IsMode(text) => this with { Mode = (UnixFileMode)Convert.ToInt32(text, fromBase: 8) },
        _ => null,
    };
}
