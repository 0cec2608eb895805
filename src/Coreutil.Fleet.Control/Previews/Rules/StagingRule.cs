using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Previews.Rules;

/// <summary>
/// A copy of an application, such as staging, does not get the database of the original by accident. Nothing tells the two apart, so the
/// one that comes second must state what it shares.
/// </summary>
internal sealed class StagingRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var isolation = proposal is { IsIsolated: true, Preview: null } ? JudgeIsolated(outcome) : [];
        return isolation.Concat(FindSecondClients(outcome));
    }

    private static IEnumerable<Violation> JudgeIsolated(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var others = outcome.Units.Values.Where(job => job.App != proposal.App && !job.IsExtra && proposal.FindPreviewOf(job) is null);
        Sharing[] unstated =
        [
            .. SharedThings.Find([.. outcome.Changed], [.. others]).Where(one => !proposal.Shares.Contains(one.Name))
                .DistinctBy(one => (one.Kind, one.Name)),
        ];
        return unstated is [] ? [] : [Sharing.RefuseAll($"--isolated refuses {proposal.App}", unstated)];
    }

    /// <summary>An application that has a login already is not asked again, whichever of its units had it.</summary>
    private static IEnumerable<Violation> FindSecondClients(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var members = outcome.Changed.Where(job => job.App is not null && proposal.FindPreviewOf(job) is null);
        var names = outcome.Changed.Select(outcome.PresentNameOf).ToHashSet();
        var logins = members.SelectMany(LoginsOf, (job, login) => (Job: job, Login: login)).DistinctBy(use => (use.Job.App, use.Login));
        foreach (var (job, login) in logins)
        {
            var present = proposal.Before.Jobs.Values.Where(unit => unit.App == job.App || names.Contains(unit.Name));
            var shares = proposal.App is null ? AppRecords.SharesOf(job.App, proposal.Before) : proposal.Shares;
            bool isMeant = shares.Contains(login.Service) || shares.Contains(login.Secret) || present.SelectMany(LoginsOf).Contains(login);
            if (!isMeant && FindOtherClient(job, login, outcome) is { } other)
            {
                string text = Describe(job, login, other, proposal);
                yield return new($"{job.App} {login}", text, job.Name) { Weight = Weight.IfNewUnlessRollback };
            }
        }
    }

    /// <summary>The application of the service is no client. Neither is a preview, or a command outside all applications.</summary>
    private static Job? FindOtherClient(Job job, Login login, Outcome outcome)
    {
        var service = outcome.Units.Values.FirstOrDefault(unit => UnitName.Prefix(unit.Name) == login.Service);
        if (service is null || service.App == job.App)
        {
            return null;
        }

        return outcome.Units.Values.Where(IsClient).FirstOrDefault(unit => LoginsOf(unit).Contains(login));

        bool IsClient(Job unit) => unit.App != job.App && unit.App != service.App && outcome.Proposal.FindPreviewOf(unit) is null
            && unit is not { App: null, Requirements.IsOneTime: true };
    }

    private static string Describe(Job job, Login login, Job other, Proposal proposal)
    {
        string owner = other.App is { } app ? $"the application {app}" : other.Service;
        return $"{job.Service} would get the service {login.Service} with the secret {login.Secret}, as {owner} does, "
            + $"so its code and its migrations could change the same data: give {job.App} its own, "
            + $"or {(proposal.IsDeployment ? "add" : "deploy it with")} --share {login.Service}";
    }

    private static IEnumerable<Login> LoginsOf(Job job) =>
        from connection in job.Application.Connections
        from secret in job.Application.Credentials
        select new Login(connection.Service, secret);

    /// <summary>A service and a secret that one unit has. fleet cannot see which secret opens the service, so each one counts.</summary>
    private readonly record struct Login(string Service, string Secret);
}
