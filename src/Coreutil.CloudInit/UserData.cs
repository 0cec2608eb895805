using System.Collections.Immutable;
using Coreutil.Core.Net;

namespace Coreutil.CloudInit;

/// <summary>What the user-data asks of a machine, after the addresses of this machine were inserted.</summary>
/// <param name="Config">The cloud-config, together with the host name and the keys of the metadata.</param>
/// <param name="Script">Null unless the user-data is a script.</param>
/// <param name="Addresses">The variables of the addresses that the text uses.</param>
/// <param name="Findings">The errors and warnings. The parts with errors are left out.</param>
public sealed record UserData(
    CloudConfig Config, string? Script, ImmutableSortedDictionary<string, string> Addresses, ImmutableArray<Finding> Findings)
{
    private static readonly Finding _unknownKind = new(1, 1, IsError: true, "must be \"#cloud-config\" or begin with \"#!\"");

    /// <summary>Ignition applies such a config at the first boot, so there is nothing to do.</summary>
    public static bool IsIgnition(string text) =>
        text.AsSpan().TrimStart().StartsWith("{") && text.Contains("\"ignition\"", StringComparison.Ordinal);

    /// <summary>Checks the text. Address variables are not replaced, because the file may be for another machine.</summary>
    public static ImmutableArray<Finding> Validate(string text, DaemonSettingNames known) =>
        IsIgnition(text) ? [] : ReadConfig(text, known).Findings;

    /// <param name="files">The files of the machine or image.</param>
    /// <param name="variable">Returns a variable of the environment. It has priority over /etc/environment.</param>
    public static UserData Read(MachineData data, DaemonSettingNames known, RootedPath files, Func<string, string?> variable)
    {
        string saved = VariableLines.Read(files.Resolve("/etc/environment"));
        var addresses = new MachineAddresses(
            name => variable(name) ?? VariableLines.Get(saved, name), files.IsThisMachine ? LocalAddress.All() : []);
        var (text, used, unknownAddresses) = addresses.Insert(data.Text);
        var (config, findings) = ReadConfig(text, known);
        var withMetadata = config with
        {
            Hostname = config.Hostname.Length > 0 ? config.Hostname : data.Hostname,
            AuthorizedKeys = [.. config.AuthorizedKeys, .. data.AuthorizedKeys],
        };
        return new(withMetadata, IsScript(text) ? text : null, used, [.. unknownAddresses, .. findings]);
    }

    /// <summary>Applies the configuration, and runs the script if that has succeeded. Returns true if every step succeeded.</summary>
    /// <param name="workspace">The directory in which the script is saved.</param>
    public async Task<bool> ApplyAsync(MachineSetup setup, string workspace, CancellationToken cancel)
    {
        if (!await setup.ApplyAsync(Config, Addresses, cancel))
        {
            return false;
        }

        return Script is null || await setup.RunScriptAsync(Script, workspace, cancel);
    }

    private static (CloudConfig Config, ImmutableArray<Finding> Findings) ReadConfig(string text, DaemonSettingNames known)
    {
        if (IsCloudConfig(text))
        {
            return CloudConfigReader.Read(text, known);
        }

        bool isKnownKind = text.Length == 0 || IsScript(text);
        return (new(), isKnownKind ? [] : [_unknownKind]);
    }

    private static bool IsCloudConfig(string text) => text.Split('\n', 2)[0].TrimEnd() == "#cloud-config";

    private static bool IsScript(string text) => text.StartsWith("#!", StringComparison.Ordinal);
}
