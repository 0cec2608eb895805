using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>The value of <c>Image=</c>. A short name has Docker's meaning on both engines, so that all machines run the same.</summary>
/// <param name="Digest">With its prefix <c>sha256:</c>. It prevails over the tag.</param>
public sealed partial record ImageName(string Registry, string Path, string Tag, string? Digest)
{
    public const string DefaultRegistry = "docker.io";

    public bool IsLocal => Registry == "localhost";

    public string Repository => $"{Registry}/{Path}";

    /// <summary>Returns null for an invalid text.</summary>
    public static ImageName? Parse(string text)
    {
        if (Form().Match(text) is not { Success: true, Groups: var parts })
        {
            return null;
        }

        string registry = Part("registry") ?? DefaultRegistry;
        string path = parts["path"].Value;
        bool isOfficial = registry == DefaultRegistry && !path.Contains('/', StringComparison.Ordinal);
        return new(registry, isOfficial ? $"library/{path}" : path, Part("tag") ?? "latest", Part("digest"));

        string? Part(string name) => parts[name].Success ? parts[name].Value : null;
    }

    public override string ToString() => Digest is null ? $"{Repository}:{Tag}" : $"{Repository}@{Digest}";

    internal static string? FindError(string text)
    {
        if (System.IO.Path.GetExtension(text) is ".build" or ".image")
        {
            return "names a file of Quadlet that fleet does not read: name the image itself, as localhost/NAME if you build it";
        }

        if (text.AsSpan().ContainsAny('$', '%'))
        {
            return "has a variable or a specifier, but the image must be known before the start: write @NAME@, and give it with --set";
        }

        return Parse(text) is null ? "is not [REGISTRY/]NAME[:TAG][@sha256:SUM] with a name in lower case" : null;
    }

    [GeneratedRegex("""
        \A(docker://)?
        ((?<registry>localhost|(?=[^/]*[.:])([A-Za-z0-9][A-Za-z0-9.-]*|\[[0-9A-Fa-f:]+\])(:[0-9]+)?)/)?
        (?<path>[a-z0-9]+(([._/]|__|-+)[a-z0-9]+)*)
        (:(?<tag>[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}))?
        (@(?<digest>sha256:[0-9a-f]{64}))?\z
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Form();
}
