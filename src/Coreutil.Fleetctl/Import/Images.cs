using System.Text.RegularExpressions;

namespace Coreutil.Fleetctl.Import;

/// <summary>Names the images of a project so that Docker and Podman find the same ones.</summary>
internal static partial class Images
{
    /// <summary>Comes before <see cref="AddTo"/>, because a service may use the image that another one builds.</summary>
    public static void DeclareBuilds(ComposeValue project, ImportPlan plan)
    {
        var passwords = new Passwords(project["services"].Entries);
        foreach (var service in project["services"].Entries.Where(service => service["build"].IsSet))
        {
            if (plan.WritesBuilds && !plan.BuiltImages.ContainsKey(NameOf(project, service)))
            {
                plan.BuiltImages[NameOf(project, service)] = new Builds(project, service, passwords, plan).Write();
                continue;
            }

            // Compose goes on building the image, or an earlier service has the file for it.
            service["build"].Skip();
            plan.BuiltImages.TryAdd(NameOf(project, service), $"localhost/{plan.App}-{service.Name.ToLowerInvariant()}");
            if (!plan.WritesBuilds)
            {
                plan.Note(service["build"], "with 'fleetctl import --build', each deployment builds this image itself");
            }
        }
    }

    public static void AddTo(ContainerText unit, ComposeValue project, ComposeValue service, ImportPlan plan)
    {
        string? built = plan.BuiltImages.GetValueOrDefault(NameOf(project, service));
        unit.Add(service["image"], "Image", built ?? WithRegistry(service["image"].RequiredText));
        if (built is null && IsDatabase(service) && service["pull_policy"].Text != "always")
        {
            // A release of another service would otherwise restart the database whenever its tag has moved.
            unit.AddLine("Container", "Pull=missing");
        }
    }

    public static bool IsDatabase(ComposeValue service)
    {
        string image = (service["image"].Text ?? "").Split('/')[^1].Split(':', '@')[0];
        return DatabaseImage().IsMatch(image) || service.Name.Split('-', '_')[^1] is "db" or "database";
    }

    private static string NameOf(ComposeValue project, ComposeValue service)
    {
        const string DefaultTag = ":latest";
        string name = service["image"].Text ?? $"{project["name"].Text}-{service.Name}";
        return name.EndsWith(DefaultTag, StringComparison.Ordinal) ? name[..^DefaultTag.Length] : name;
    }

    /// <summary>Podman has no default registry.</summary>
    private static string WithRegistry(string image)
    {
        bool hasRegistry = image.Split('/') is [var host, _, ..] && (host == "localhost" || host.AsSpan().ContainsAny('.', ':'));
        return hasRegistry ? image : $"docker.io/{image}";
    }

    [GeneratedRegex(
        """
        ^(postgres(ql)?|postgis|pgvector|pgvecto-rs|pgautoupgrade|timescaledb|cockroach|mysql|mariadb|percona|mongo(db)?|couchdb|cassandra
        |redis|valkey|keydb|memcached|rabbitmq|kafka|zookeeper|etcd|elasticsearch|opensearch|meilisearch|solr|clickhouse|influxdb|neo4j
        |minio)(-server)?$
        """,
        RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex DatabaseImage();
}
