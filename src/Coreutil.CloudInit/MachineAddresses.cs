using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;

namespace Coreutil.CloudInit;

/// <summary>Replaces variables such as <c>$private_ipv4</c> by the addresses of the machine.</summary>
/// <param name="variable">Reads variables such as COREOS_PRIVATE_IPV4, which an administrator may have set.</param>
/// <param name="addresses">All addresses of the machine. That of the default route is the first.</param>
public sealed partial class MachineAddresses(Func<string, string?> variable, ImmutableArray<IPAddress> addresses)
{
    /// <summary>
    /// Replaces the variables in a text. A variable without an address is reported and stays unchanged, so that the rest of the text can still be used.
    /// </summary>
    public AddressedText Insert(string text)
    {
        var used = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        var findings = ImmutableArray.CreateBuilder<Finding>();
        string inserted = Name().Replace(text, match =>
        {
            if (match.Value[0] == '\\')
            {
                return match.Value[1..];
            }

            string name = $"COREOS_{match.Groups[1].Value.ToUpperInvariant()}_IPV{match.Groups[2].Value}";
            if ((TryGetSet(name) ?? Find(match.Groups[1].Value == "public", match.Groups[2].Value == "4")?.ToString()) is { } address)
            {
                return used[name] = address;
            }

            var before = text.AsSpan(0, match.Index);
            findings.Add(new(before.Count('\n') + 1, match.Index - before.LastIndexOf('\n'), IsError: true, $"the address {match.Value} is not known; set {name} in /etc/environment"));
            return match.Value;
        });
        return new(inserted, used.ToImmutable(), findings.ToImmutable());
    }

    /// <summary>
    /// Returns the configured address. A private address that no interface has is ignored, because it is from an earlier boot. A public address may belong to
    /// the router.
    /// </summary>
    private string? TryGetSet(string name)
    {
        string? text = variable(name);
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

    [GeneratedRegex(@"\\?\$(public|private)_ipv([46])")]
    private static partial Regex Name();
}

/// <param name="Text">The text with addresses.</param>
/// <param name="Variables">The addresses that were used, by the names of their variables.</param>
/// <param name="Findings">Variables without an address.</param>
public sealed record AddressedText(string Text, ImmutableSortedDictionary<string, string> Variables, ImmutableArray<Finding> Findings);
