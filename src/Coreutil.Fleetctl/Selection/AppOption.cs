using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleetctl.Selection;

/// <summary>The option <c>--app</c>, which limits a command to the units of one application.</summary>
public sealed class AppOption(string description = "Only the units of this application, which may have their short names")
{
    private readonly Option<string?> _name = new("--app") { Description = description };

    public void AddTo(Command command) => command.Add(_name);

    public string? Read(ParseResult parsed) => parsed.GetValue(_name);

    /// <summary>Returns <see cref="AppUnits.SelectInstances"/>, or the words themselves without the option.</summary>
    public async Task<string[]> SelectAsync(IFleetApi api, ParseResult parsed, string[] words, CancellationToken cancel) =>
        await FindAsync(api, parsed, cancel) is { } app ? [.. app.SelectInstances(words)] : words;

    /// <summary>Returns <see cref="AppUnits.Resolve"/> of each word, or null without the option.</summary>
    /// <exception cref="FleetApiException">There is no word, or one means no unit of the application.</exception>
    public async Task<ImmutableArray<string>?> ResolveAsync(IFleetApi api, ParseResult parsed, string[] words, CancellationToken cancel)
    {
        if (await FindAsync(api, parsed, cancel) is not { } app)
        {
            return null;
        }

        if (words.Length == 0)
        {
            throw new FleetApiException($"name units of {app.Name}: see {Hint.Of("list-unit-files --app", app.Name)}");
        }

        return words.SelectMany(app.Resolve).Distinct().ToImmutableArray();
    }

    /// <summary>Returns the full name of the one unit that a word means, with or without the option.</summary>
    public async Task<string> ResolveOneAsync(IFleetApi api, ParseResult parsed, string word, CancellationToken cancel) =>
        await FindAsync(api, parsed, cancel) is { } app ? app.ResolveOne(word) : await UnitPatterns.ExpandOneAsync(api, word, cancel);

    /// <summary>Returns null without the option.</summary>
    /// <exception cref="FleetApiException">The cluster has no such application.</exception>
    public async Task<AppUnits?> FindAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
    {
        if (Read(parsed) is not { } name)
        {
            return null;
        }

        var apps = await api.Operations.ListAppsAsync(cancel);
        if (Array.Find(apps, app => app.Name == name) is { } found)
        {
            return new(name, found.Units) { Preview = found.Preview, Id = found.Id };
        }

        throw new FleetApiException($"there is no application '{name}'")
        {
            Advice = apps.Length == 0
                ? "'fleetctl deploy --app NAME DIRECTORY' makes one."
                : $"The cluster has: {string.Join(", ", apps.Select(app => app.Name))}.",
        };
    }
}
