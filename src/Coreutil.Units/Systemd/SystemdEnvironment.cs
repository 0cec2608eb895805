using System.Collections.Immutable;
using Coreutil.Core.Linux;
using Coreutil.Units.Files;
using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>Puts together the environment of a service, in the order of systemd.exec(5). systemd has no call that returns it.</summary>
internal static class SystemdEnvironment
{
    private const int LargestFile = 8 << 20;

    private static readonly (string Property, string Variable, string Parent)[] _directories =
    [
        ("RuntimeDirectory", "RUNTIME_DIRECTORY", "/run"),
        ("StateDirectory", "STATE_DIRECTORY", "/var/lib"),
        ("CacheDirectory", "CACHE_DIRECTORY", "/var/cache"),
        ("LogsDirectory", "LOGS_DIRECTORY", "/var/log"),
        ("ConfigurationDirectory", "CONFIGURATION_DIRECTORY", "/etc"),
    ];

    public static async Task<ImmutableDictionary<string, string>> ReadAsync(
        SystemdBus bus, string name, bool isUser, CancellationToken cancel)
    {
        var service = await bus.ReadPropertiesAsync(SystemdManagerCalls.ObjectPath(name), "Service", cancel);
        string[] assignments =
        [
            .. await bus.ReadManagerEnvironmentAsync(cancel),
            .. OfUser(service["User"].GetString()),
            .. isUser ? [] : OfDirectories(name, service),
            .. TextsOf(service, "Environment"),
            .. OfFiles(service["EnvironmentFiles"]),
        ];
        var pairs = assignments.Select(line => line.Split('=', 2)).Select(pair => KeyValuePair.Create(pair[0], pair[^1]));
        string[] unset = TextsOf(service, "UnsetEnvironment");
        return ImmutableDictionary<string, string>.Empty.SetItems(pairs)
            .Where(pair => !unset.Contains(pair.Key) && !unset.Contains($"{pair.Key}={pair.Value}"))
            .ToImmutableDictionary();
    }

    private static string[] TextsOf(Dictionary<string, VariantValue> service, string property) =>
        service.TryGetValue(property, out var texts) ? texts.GetArray<string>() : [];

    private static string[] OfUser(string name)
    {
        if (name.Length == 0)
        {
            return [];
        }

        return new UserDatabase().TryFindUser(name) is { } user
            ? [$"USER={user.Name}", $"LOGNAME={user.Name}", $"HOME={user.Home}"]
            : [$"USER={name}", $"LOGNAME={name}"];
    }

    private static IEnumerable<string> OfDirectories(string name, Dictionary<string, VariantValue> service)
    {
        foreach (var (property, variable, parent) in _directories)
        {
            if (TextsOf(service, property) is [_, ..] names)
            {
                yield return $"{variable}={string.Join(':', names.Select(directory => $"{parent}/{directory}"))}";
            }
        }

        string credentials = $"/run/credentials/{name}";
        if (Directory.Exists(credentials))
        {
            yield return $"CREDENTIALS_DIRECTORY={credentials}";
        }
    }

    private static IEnumerable<string> OfFiles(VariantValue files) =>
        from index in Enumerable.Range(0, files.Count)
        from path in Matching(files.GetItem(index).GetItem(0).GetString())
        from pair in EnvironmentText.ParseFile(SmallFile.TryReadText(path, LargestFile) ?? "")
        select $"{pair.Key}={pair.Value}";

    private static string[] Matching(string pattern)
    {
        string? directory = Path.GetDirectoryName(pattern);
        return ShellPattern.IsPattern(pattern) && Directory.Exists(directory)
            ? [.. Directory.GetFiles(directory).Where(path => ShellPattern.IsMatch(pattern, path)).Order(StringComparer.Ordinal)]
            : [pattern];
    }
}
