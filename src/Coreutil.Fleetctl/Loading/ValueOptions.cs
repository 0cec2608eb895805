using System.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;

namespace Coreutil.Fleetctl.Loading;

/// <summary>The options <c>--set</c> and <c>--set-file</c>, which give the placeholders of unit files their values.</summary>
public sealed class ValueOptions
{
    private readonly Option<string[]> _values = new("--set") { Description = "NAME=VALUE: replace @NAME@ in the files" };
    private readonly Option<string[]> _files = new("--set-file") { Description = "A file with lines NAME=VALUE, as for --set" };

    public ValueOptions(Command command)
    {
        command.Add(_values);
        command.Add(_files);
    }

    public bool AreGiven(ParseResult parsed) => parsed.GetValue(_values) is [_, ..] || parsed.GetValue(_files) is [_, ..];

    /// <exception cref="FleetApiException">The name of the application or a value is invalid.</exception>
    public UnitLoader CreateLoader(ParseResult parsed, string? app, TextWriter warnings, bool isStrict = false)
    {
        if (app is null && !AreGiven(parsed))
        {
            return new(warnings) { IsStrict = isStrict };
        }

        if (app is not null && AppName.WhyBad(app) is { } refusal)
        {
            throw new FleetApiException(refusal);
        }

        try
        {
            return new(warnings, new(app, parsed.GetValue(_files) ?? [], parsed.GetValue(_values) ?? []), app) { IsStrict = isStrict };
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable.Reason(), unreadable);
        }
    }
}
