using System.Text.RegularExpressions;

namespace Coreutil.Confd.Settings;

/// <summary>Keeps the password of an address such as <c>redis://user:password@host</c> out of the log.</summary>
public static partial class NodeAddress
{
    private const string Hidden = "$1***@";

    /// <param name="node">One address, with or without a scheme.</param>
    public static string WithoutPassword(string node) => node.StartsWith('/') ? node : PasswordOfNode().Replace(node, Hidden);

    /// <param name="message">Any text, in which a library may have quoted a URL.</param>
    public static string WithoutPasswords(string message) => PasswordOfUrl().Replace(message, Hidden);

    /// <summary>Names an unusable address by its host alone, because any other part of it may be a secret.</summary>
    public static string NameByHost(string node) =>
        HostOfNode().Match(node) is { Success: true } found ? $"the node with the host {found.Groups["host"].Value}" : "a node";

    /// <summary>An @ behind the start of options leaves open which part is the host, so such an address does not match.</summary>
    [GeneratedRegex(@"^(?>[a-zA-Z]+://|)(?>[^?#,;\s]*@|)(?<host>\[[0-9a-fA-F:.]+\]|(?>[\w.-]+))[^@]*$")]
    private static partial Regex HostOfNode();

    [GeneratedRegex("^((?>[a-zA-Z]+://|)(?:[^:@]*:)?).*@")]
    private static partial Regex PasswordOfNode();

    /// <summary>Digits and a slash behind the colon are a port and a path.</summary>
    [GeneratedRegex(@"(://[^\s:/@\[]*:)(?!\d+/)\S{0,1000}@")]
    private static partial Regex PasswordOfUrl();
}
