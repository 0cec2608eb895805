using System.Text.RegularExpressions;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A unit with <c>Surge=true</c> can run twice. This holds from its first start, so no urgent release fails on it.</summary>
internal sealed partial class SurgeRule : IAdmissionRule
{
    private static readonly SpecifierContext _anyMachine = new() { HostName = "host" };

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var surging = outcome.Changed.Where(job => job.Requirements.AllowsSurge && Outcome.CanRun(job));
        foreach (var job in surging.DistinctBy(job => (job.Service, job.Unit.Hash)))
        {
            if (FindCollision(job) is { } reason)
            {
                yield return new(job.Name, $"{job.Name} has Surge=true, but {reason}", job.Name) { Weight = Weight.Always };
            }
        }
    }

    private static string? FindCollision(Job job)
    {
        string sibling = $"{UnitName.Prefix(job.Name)}@{(UnitName.Instance(job.Name) == "1" ? 2 : 1)}.service";
        var extra = StandIn.IsWanted(job) ? StandIn.Of(job, deployment: 1) : Job.Planned(sibling, job.Unit, TargetState.Launched);
        if (job.Requirements.Service.Key is { } key && key == extra.Requirements.Service.Key)
        {
            return $"two copies cannot share Announce={key}: write %n into the key";
        }

        if (Placement.IsConflict(job, extra))
        {
            return null;
        }

        if (ClaimsOf(job).Intersect(ClaimsOf(extra)).FirstOrDefault() is { } claim)
        {
            return $"two copies cannot share {claim}";
        }

        if (extra.Application.Container is { } container && LocalName.FindError(container.Name) is not null)
        {
            return $"its second container cannot have the name {container.Name}: remove ContainerName=";
        }

        var file = new UnitFile(UnitText.Read(extra.Unit.Text));
        bool changesOwner = StandIn.IsWanted(job) && StandIn.HasUnnamedUser(file) && StandIn.OwnsDirectories(file);
        return changesOwner ? "a second dynamic user would take over its directories: name the user with User=" : null;
    }

    /// <summary>Returns what only one unit of a machine can have, each with the way out.</summary>
    private static IEnumerable<string> ClaimsOf(Job job)
    {
        var file = new UnitFile(UnitText.Read(job.Unit.Text));
        var container = job.Application.Container;
        var service = job.Requirements.Service;
        int?[] ports = job.Application.HasOwnNetwork ? [] : [service.EndpointPort, service.Check?.Port, service.Port];
        foreach (int port in ports.OfType<int>().Where(port => port != ServiceSettings.OwnPort))
        {
            yield return $"port {port}: write Port=auto and Check=/PATH, and let the program listen on $PORT";
        }

        foreach (string published in (container?.All("PublishPort") ?? []).Where(line => FixedHostPort().IsMatch(line)))
        {
            yield return $"PublishPort={published}: replace it by Port= with Route= or Connect=";
        }

        if (container is not null)
        {
            yield return $"ContainerName={container.Name}: remove that line";
        }
        else if (UnitContainer.Find(job.Name, file, _anyMachine) is { } named)
        {
            yield return $"the container {named.Name}: use a .container file";
        }

        if (file.Value("Service", "PIDFile") is { Length: > 0 } path)
        {
            yield return $"PIDFile={Specifiers.Expand(path, job.Name, _anyMachine)}: let the program stay in the foreground";
        }

        bool isPreserved = file.IsOn("Service", "RuntimeDirectoryPreserve");
        foreach (string line in isPreserved ? [] : file.ListValues("Service", "RuntimeDirectory"))
        {
            string directory = Specifiers.Expand(line, job.Name, _anyMachine);
            yield return $"RuntimeDirectory={directory}, which each stop deletes: add RuntimeDirectoryPreserve=yes";
        }
    }

    [GeneratedRegex(@"(\A|:)[1-9][0-9-]*:[^:]+\z")]
    private static partial Regex FixedHostPort();
}
