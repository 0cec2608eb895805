using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// Only <c>none</c> opens a protected request, so neither an old file nor a misspelt setting does. What is open already may stay so.
/// </summary>
internal sealed class LostPasswordRule : IAdmissionRule
{
    private const string Advice = "add RoutePassword= with the secret, or with none to open it";

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var present = outcome.Proposal.Before.Jobs;
        var before = new Lazy<RequestMap>(() => new(present.Values));
        var after = new Lazy<RequestMap>(() => new(outcome.Units.Values));
        return
            from job in outcome.Changed
            where job.Application.Site is { Password: null, IsOpenOnPurpose: false }
            where present.GetValueOrDefault(job.Name)?.Unit != job.Unit
            from route in job.Application.Routes
            let reason = FindOpened(route, before.Value, after.Value) ?? FindPublished(job, route, before.Value, outcome)
            where reason is not null
            select new Violation(route.Address, $"{job.Name}: {reason}", job.Name) { Weight = Weight.Always };
    }

    /// <summary>Looks at the route's own address, and at each protected prefix below it.</summary>
    private static string? FindOpened(Route route, RequestMap before, RequestMap after)
    {
        if (before.Find(route) is { IsProtected: false } known && known.Route.Address == route.Address)
        {
            return null;
        }

        var requests = before.OwnersOf(route.Host).Select(owner => route with { Prefix = owner.Route.Prefix }).Prepend(route);
        var opened =
            requests.FirstOrDefault(one => before.Find(one)?.IsProtected == true && after.Find(one)?.Route.Address == route.Address);
        return opened is null ? null : $"{opened} would lose its password: {Advice}";
    }

    private static string? FindPublished(Job job, Route route, RequestMap before, Outcome outcome)
    {
        var present = outcome.Proposal.Before.Jobs;
        var old = present.GetValueOrDefault(outcome.PresentNameOf(job)) ?? present.GetValueOrDefault(job.Service);
        if (old?.Application.Site.Password is not null)
        {
            return $"{route} would lose its password: {Advice}";
        }

        bool isPublic = old is { Application.Routes.IsEmpty: false } || before.Find(route)?.Route.Address == route.Address;
        var options = isPublic ? [] : UnitText.Read(job.Unit.Text);
        if (options.FirstOrDefault(IsMeantAsPassword) is { } line)
        {
            return $"{line.Name}= in [{line.Section}] has no effect, so {route} would be public: write RoutePassword= into [X-Fleet]";
        }

        return options.FirstOrDefault(option => XFleetWarnings.FindSwallowed(option).Any(IsMeantAsPassword)) is { } continued
            ? $"RoutePassword= only continues {continued.Name}=, so {route} would be public: remove the backslash before it"
            : null;
    }

    private static bool IsMeantAsPassword(UnitOption option) =>
        option.Value != SiteSettings.NoPassword && Spelling.Nearest(option.Name, [XFleetTable.RoutePassword.Name]) is not null;
}
