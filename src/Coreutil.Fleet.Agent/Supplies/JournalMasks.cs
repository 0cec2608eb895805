using System.Text;
using Coreutil.Core.Secrets;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Supplies;

/// <summary>
/// Knows the secrets that each unit of this machine may have printed. It keeps their values in memory, because a journal outlasts both a
/// change of a secret and its unit, as when a failed deployment has removed the unit.
/// </summary>
/// <param name="findLoaded">Returns the settings of a loaded unit, or null.</param>
/// <param name="life">How long the journal of a unit is served after the unit has left.</param>
public sealed class JournalMasks(
    CredentialFiles credentials, Func<string, ApplicationSettings?> findLoaded, TimeSpan life, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Known> _units = new(StringComparer.Ordinal);

    /// <summary>Opens the earlier values, which this fleetd has not seen. Null on a worker, because it gets only present ones.</summary>
    public ISecretSource? Stored { get; init; }

    /// <summary>Adds the values that this machine has provided for the unit.</summary>
    public void Remember(string unit, ApplicationSettings needs)
    {
        foreach (var version in needs.Secrets.Where(version => !Has(unit, version)))
        {
            if (credentials.TryRead(version) is { } value)
            {
                Add(unit, version, value, needs);
            }
        }
    }

    /// <summary>Returns the unit's mask. It also hides the values that the unit gets later, so it suits a followed journal.</summary>
    /// <param name="snapshot">An empty one while the store does not answer.</param>
    public async Task<SecretMask> FindAsync(string unit, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        Remember(unit, findLoaded(unit) ?? ApplicationSettings.None);
        var needs = snapshot.Jobs.GetValueOrDefault(unit)?.Application ?? ApplicationSettings.None;
        var unseen =
            from name in needs.Credentials
            from id in snapshot.Secrets.GetValueOrDefault(name)?.Times.Keys ?? []
            let version = new SecretVersion(name, id)
            where !Has(unit, version)
            select version;
        foreach (var version in unseen)
        {
            if (await TryOpenAsync(version, cancel) is { } value)
            {
                Add(unit, version, value, needs);
            }
        }

        lock (_lock)
        {
            return Take(unit).Mask;
        }
    }

    /// <summary>A program gets the values of a file of variables one by one, and prints them so.</summary>
    private static IEnumerable<string> ListValues(SecretVersion version, byte[] value, ApplicationSettings needs)
    {
        string text = Encoding.UTF8.GetString(value).TrimStart('\uFEFF').Trim();
        bool isFileOfVariables = needs.Variables.Any(variable => variable.Name is null && variable.Secret == version.Name);
        return isFileOfVariables ? EnvironmentText.ParseFile(text).Where(one => !NamesUser(one.Key)).Select(one => one.Value) : [text];
    }

    /// <summary>A driver takes its URL apart, and may print the password alone.</summary>
    private static string[] WithPassword(string value) =>
        Uri.TryCreate(value, UriKind.Absolute, out var url) && url.UserInfo.Split(':', 2) is [_, var password]
            ? [value, password, Uri.UnescapeDataString(password)]
            : [value];

    /// <summary>A user such as postgres is no secret, and its name is a part of the paths and programs in each line.</summary>
    private static bool NamesUser(string variable) => variable.Split('_')[^1] is "USER" or "USERNAME";

    private async Task<byte[]?> TryOpenAsync(SecretVersion version, CancellationToken cancel)
    {
        try
        {
            return Stored is null ? null : await Stored.ReadAsync(version, cancel);
        }
        catch (InvalidDataException)
        {
            // The secret was removed just now, or this machine lacks its key and so has never given it to a unit.
            return null;
        }
    }

    private bool Has(string unit, SecretVersion version)
    {
        lock (_lock)
        {
            return Take(unit).Versions.Contains(version);
        }
    }

    private void Add(string unit, SecretVersion version, byte[] value, ApplicationSettings needs)
    {
        lock (_lock)
        {
            var known = Take(unit);
            known.Versions.Add(version);
            foreach (var (index, text) in ListValues(version, value, needs).SelectMany(WithPassword).Index())
            {
                known.Mask.Set($"{version} {index}", text);
            }
        }
    }

    private Known Take(string unit)
    {
        if (!_units.TryGetValue(unit, out var known))
        {
            ForgetDeparted();
            _units[unit] = known = new();
        }

        known.MissedAt = null;
        return known;
    }

    /// <summary>Each job of <c>fleetctl run</c> has a new name, so the units would otherwise fill the memory.</summary>
    private void ForgetDeparted()
    {
        foreach (var (unit, known) in _units)
        {
            known.MissedAt = findLoaded(unit) is null ? known.MissedAt ?? time.GetTimestamp() : null;
            if (known.MissedAt is { } missed && time.GetElapsedTime(missed) > life)
            {
                _units.Remove(unit);
            }
        }
    }

    private sealed class Known
    {
        public SecretMask Mask { get; } = new();

        public HashSet<SecretVersion> Versions { get; } = [];

        /// <summary>When the unit was first seen to be gone. Null while it is loaded or asked for.</summary>
        public long? MissedAt { get; set; }
    }
}
