using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Coreutil.Core.Go;

namespace Coreutil.CloudInit;

/// <summary>Replaces variables such as <c>$private_ipv4</c> by the addresses of the machine.</summary>
/// <param name="variable">Reads variables such as COREOS_PRIVATE_IPV4, which an administrator may have set.</param>
/// <param name="addresses">All addresses of the machine. That of the default route is the first.</param>
public sealed partial class MachineAddresses(Func<string, string?> variable, ImmutableArray<IPAddress> addresses)
{
    /// <summary>Each is as long as its name in a text, so the columns of findings stay true.</summary>
    private static readonly Dictionary<string, string> _examples = new(StringComparer.Ordinal)
    {
        ["COREOS_PRIVATE_IPV4"] = "10.100.100.10",
        ["COREOS_PUBLIC_IPV4"] = "203.0.113.10",
        ["COREOS_PRIVATE_IPV6"] = "fd00::1234:10",
        ["COREOS_PUBLIC_IPV6"] = "2001:db8::10",
    };

    /// <summary>A machine that has all four addresses, for the check of a text that is meant for another machine.</summary>
    public static MachineAddresses Examples { get; } = new(_examples.GetValueOrDefault, []);

    /// <summary>Returns the addresses that are set or found, by the names of their variables.</summary>
    public ImmutableSortedDictionary<string, string> FindAll()
    {
        var known = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        foreach (string name in _examples.Keys)
        {
            string? address = TryGetSet(name) ?? Find(name.Contains("PUBLIC", StringComparison.Ordinal), name.EndsWith('4'))?.ToString();
            if (address is not null && AddressShape().IsMatch(address))
            {
                known[name] = address;
            }
        }

        return known.ToImmutable();
    }

    /// <summary>
    /// Replaces the variables in a text. A variable without an address stays unchanged, so that the rest of the text can still be used. Its
    /// first use outside a comment is reported.
    /// </summary>
    public AddressedText Insert(string text)
    {
        var known = FindAll();
        var used = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        var findings = new Dictionary<string, Finding>(StringComparer.Ordinal);
        int commentEnd = 0;
        string inserted = Name().Replace(text, match =>
        {
            if (match.Value[0] == '\\')
            {
                return match.Value[1..];
            }

            string name = $"COREOS_{match.Value[1..].ToUpperInvariant()}";
            if (known.TryGetValue(name, out string? address))
            {
                return used[name] = address;
            }

            if (match.Index < commentEnd || findings.ContainsKey(name))
            {
                return match.Value;
            }

            var before = text.AsSpan(0, match.Index);
            if (HasComment(before[(before.LastIndexOf('\n') + 1)..]))
            {
                commentEnd = text.IndexOf('\n', match.Index) is >= 0 and var end ? end : text.Length;
            }
            else
            {
                findings[name] = Finding.At(text, match.Index, isError: true, WhyUnknown(match.Value, name));
            }

            return match.Value;
        });
        return new(inserted, used.ToImmutable(), [.. findings.Values]);
    }

    private string WhyUnknown(string written, string name) => TryGetSet(name) is { } text
        ? $"the address {written} is not known, because {name} is {GoQuote.Quote(text)}; set it to an address such as {_examples[name]}"
        : $"the address {written} is not known; set {name} in /etc/environment";

    /// <summary>True if a comment begins in this start of a line. A number such as #1 begins none, because a file can be prose.</summary>
    private static bool HasComment(ReadOnlySpan<char> line)
    {
        char? quote = null;
        for (int i = 0; i < line.Length; i++)
        {
            if (quote is not null)
            {
                quote = line[i] == quote ? null : quote;
            }
            else if (line[i] is '"' or '\'')
            {
                quote = line[i];
            }
            else if (line[i..] is ['#', not (>= '0' and <= '9'), ..] or ['#'] && (i == 0 || line[i - 1] is ' ' or '\t' or '"' or '\''))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Returns the configured address. A private address that no interface has is ignored, because it is from an earlier boot. A public address may belong to
    /// the router.
    /// </summary>
    private string? TryGetSet(string name)
    {
        string? text = variable(name) is { Length: > 0 } set ? set : null;
        bool isStale = addresses.Length > 0 && IPAddress.TryParse(text, out var address) && IsPrivate(address) && !addresses.Contains(address);
        return isStale ? null : text;
    }

    /// <summary>Finds a private or public address. If the machine has only one kind, it is used for both.</summary>
    private IPAddress? Find(bool isPublic, bool isIPv4)
    {
        var candidates = addresses.Where(address => address.AddressFamily == (isIPv4 ? AddressFamily.InterNetwork : AddressFamily.InterNetworkV6)).ToArray();
        return candidates.FirstOrDefault(address => IsPrivate(address) != isPublic) ?? candidates.FirstOrDefault();
    }

    private static bool IsPrivate(IPAddress address) => address.GetAddressBytes() switch
    {
        [10, ..] or [192, 168, ..] or [172, >= 16 and < 32, _, _] or [100, >= 64 and < 128, _, _] => true,
        { Length: 16 } bytes => (bytes[0] & 0xfe) == 0xfc,
        _ => false,
    };

    /// <summary>An address or the name of a host. A word of the shell such as <c>$(hostname -i)</c> is neither.</summary>
    [GeneratedRegex(@"\A[-\w.:%/\[\]]+\z")]
    private static partial Regex AddressShape();

    [GeneratedRegex(@"\\?\$(?:public|private)_ipv[46]")]
    private static partial Regex Name();
}

/// <param name="Text">The text with addresses.</param>
/// <param name="Variables">The addresses that were used, by the names of their variables.</param>
/// <param name="Findings">Variables without an address.</param>
public sealed record AddressedText(string Text, ImmutableSortedDictionary<string, string> Variables, ImmutableArray<Finding> Findings);
