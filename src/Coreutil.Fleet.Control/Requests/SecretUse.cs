using Coreutil.Core.Files;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Repositories;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Requests;

/// <summary>One place that reads a secret, with the test for its value. A new setting that reads one gets a line here.</summary>
/// <param name="Reader">Names the unit and the setting. A use stays the same as long as this does.</param>
/// <param name="Check">Throws <see cref="InvalidDataException"/> for a value that cannot work. Returns a note, or null.</param>
internal sealed record SecretUse(string Secret, string Reader, Func<byte[], string?> Check)
{
    /// <summary>For one host of a certificate: its service. Otherwise null.</summary>
    public string? Site { get; init; }

    /// <summary>A stricter test for a value that is being set, or null.</summary>
    public Func<byte[], string?>? CheckNew { get; init; }

    /// <summary>Takes the place of the advice to set another value, or null.</summary>
    public string? Advice { get; init; }

    /// <summary>Returns the uses by the cluster itself, and by all its units.</summary>
    public static IEnumerable<SecretUse> Of(RegistrySnapshot snapshot, DateTimeOffset now)
    {
        List<SecretUse> uses = [.. Of([.. snapshot.Jobs.Values], now)];
        if (snapshot.AlertSetting?.Secret is { } receiver)
        {
            uses.Add(Parsing(receiver, "the alerts", value => Receiver.Parse(receiver, value)));
        }

        if (snapshot.ClusterBackupSecret is { } vault)
        {
            uses.Add(Parsing(vault, "the backups of the cluster", value => new ResticAccess(vault, value, name: "")));
        }

        return uses;
    }

    public static IEnumerable<SecretUse> Of(IReadOnlyCollection<Job> jobs, DateTimeOffset now) =>
        jobs.Where(job => !job.IsExtra).SelectMany(job => Of(job, now)).DistinctBy(use => (use.Secret, use.Reader));

    private static IEnumerable<SecretUse> Of(Job job, DateTimeOffset now)
    {
        var settings = job.Application;
        if (settings.Site.Password is { } users)
        {
            yield return new(users, $"RoutePassword= of {job.Service}", RoutePasswords.Check) { CheckNew = RoutePasswords.CheckNew };
        }

        if (settings.Site.ErrorPage is { } page)
        {
            // The name may be that of a password, which a page must not replace.
            var use = Parsing(page, $"RouteErrorPage= of {job.Service}", ErrorPage.Parse);
            yield return use with { Advice = "keep the page in a secret that nothing else uses" };
        }

        // An ingress reads no certificate for an unloaded unit.
        if (settings.RouteCertificate is { } pem && job.TargetState != TargetState.Inactive)
        {
            foreach (string host in settings.Routes.Concat(settings.Site.Redirects).Where(one => one.IsSecure).Select(one => one.Host))
            {
                string reader = $"RouteCertificate= for {host}";
                var use = Parsing(pem, reader, value => CertificateRules.Judge(TextFile.DecodeWhole(value, pem), host, "it", now));
                yield return use with { Site = job.Service };
            }
        }

        if (settings.Backup?.Secret is { } vault)
        {
            yield return Parsing(vault, $"the backups of {job.Service}", value => new ResticAccess(vault, value, name: ""));
        }

        foreach (var variable in settings.Variables)
        {
            string reader = $"{variable.Name ?? "the environment"} of {job.Service}";
            yield return Parsing(variable.Secret, reader, value => SecretEnvironment.Format(variable, value));
        }

        foreach (string login in settings.Fetches.Select(item => item.Login).OfType<string>())
        {
            yield return Parsing(login, $"Fetch= of {job.Service}", value => Logins.ReadHeaders(login, value));
        }

        if (settings.ImageLogin is { } imageLogin)
        {
            yield return Parsing(imageLogin, $"ImageLogin= of {job.Service}", Logins.ReadForImages);
        }
    }

    private static SecretUse Parsing(string secret, string reader, Func<byte[], object> parse) => new(secret, reader, value =>
    {
        parse(value);
        return null;
    });
}
