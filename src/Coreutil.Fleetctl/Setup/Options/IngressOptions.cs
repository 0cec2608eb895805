using System.CommandLine;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleetctl.Setup.Options;

/// <summary>The options of <see cref="IngressConfig"/> for node and setup.</summary>
public sealed class IngressOptions
{
    private readonly Dictionary<string, Option> _options = IngressConfig.Options.ToDictionary(option => option.Name, Create);

    public IEnumerable<Option> All => _options.Values;

    /// <summary>Returns the given options by their names in fleet.conf.</summary>
    /// <exception cref="FleetStartException">A value is invalid.</exception>
    public Dictionary<string, string> Read(ParseResult parsed)
    {
        var given = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var (name, option) in _options.Where(one => parsed.GetResult(one.Value) is { Implicit: false }))
        {
            // The value goes into a file of variables, where these characters would change other settings.
            given[name] = parsed.GetResult(option)!.Tokens is [.., var last] ? last.Value : "true";
            if (given[name].AsSpan().ContainsAny("\n\r\\\"'"))
            {
                throw new FleetStartException($"{option.Name} takes no line break, quote or backslash");
            }
        }

        IngressConfig.Of(given);
        return given;
    }

    private static Option Create((string Name, bool IsFlag, string Help) declared)
    {
        string flag = $"--{declared.Name.Replace('_', '-')}";
        Option option = declared.IsFlag ? new Option<bool>(flag) : new Option<string>(flag);
        option.Description = declared.Help;
        return option;
    }
}
