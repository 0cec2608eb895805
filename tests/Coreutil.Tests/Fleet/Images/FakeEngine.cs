using System.Text;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Images;

/// <summary>A script in the place of docker or podman that keeps tags, and the images of a machine that has it.</summary>
internal sealed class FakeEngine : IUploadSource, IDisposable
{
    /// <summary>The ID of each image that comes from a registry.</summary>
    public const string Pulled = "pulled";

    public static readonly string Digest = DigestOf('d');

    // The last line of a tag in the file "tags" has its ID, or none after a removal.
    private static readonly string _script = $$"""
        cd "$0"
        echo "$*" >>calls
        fail() { echo "$*" >&2; exit 1; }
        look_up() { id=; while read -r tag value; do [ "$tag" != "$1" ] || id=$value; done <tags; [ "$id" ]; }
        . ./answers
        case $1 in
            image) look_up "$3" || fail No such image; read -r facts <facts; echo "[{ \"Id\": \"$id\", $facts }]" ;;
            images) while read -r name _; do ! look_up "$name" || echo "$name"; done <tags ;;
            pull)
                [ "${DOCKER_CONFIG%/*}" != "$0/logins" ] || cp "$REGISTRY_AUTH_FILE" login
                echo "$2 {{Pulled}}" >>tags; echo "Digest: {{Digest}}" ;;
            tag) echo "$3 $2" >>tags ;;
            rmi) echo "$2" >>tags ;;
        esac
        """;

    /// <param name="uploads">Null: each upload is an empty JSON object.</param>
    public FakeEngine(ContainerEngine engine = ContainerEngine.Docker, IUploadSource? uploads = null)
    {
        Array.ForEach(["calls", "tags", "answers", "login"], name => File.WriteAllText($"{Root}/{name}", ""));
        Describe();
        Client = new(engine, ["/bin/sh", "-c", _script, Root]);
        var choice = new MachineEngine(new() { StateDirectory = Root, ContainerEngine = $"{engine}" }) { LocateProgram = _ => Client };
        var load = new ImageLoad($"{Root}/layers", uploads ?? this);
        Images = new(choice, load, new(Time), $"{Root}/logins", (_, _) => Task.FromResult(ReadSecret()))
        {
            ListCopies = _ => Task.FromResult(Copies),
            MachineId = "m1",
            Volumes = new(Root),
            Damage = new($"{Root}/loads", "boot-1"),
        };
    }

    public string Root { get; } = Directory.CreateTempSubdirectory("engine-").FullName;

    public SteppedTime Time { get; } = new();

    public EngineClient Client { get; }

    public MachineImages Images { get; }

    public OriginCopy[] Copies { get; set; } = [];

    /// <summary>The value of every secret.</summary>
    public string? Secret { get; set; }

    /// <summary>The config.json that fleet has last given to a pull.</summary>
    public string Login => File.ReadAllText($"{Root}/login");

    /// <summary>The present tags as "TAG ID", sorted.</summary>
    public string[] Tags
    {
        get
        {
            var latest = File.ReadLines($"{Root}/tags").Reverse().DistinctBy(line => line.Split(' ')[0]);
            return [.. latest.Where(line => line.Contains(' ', StringComparison.Ordinal)).Order(StringComparer.Ordinal)];
        }
    }

    public static string DigestOf(char digit) => $"sha256:{new string(digit, 64)}";

    public string[] CallsOf(string command) =>
        [.. File.ReadLines($"{Root}/calls").Where(call => call.StartsWith($"{command} ", StringComparison.Ordinal))];

    public void Tag(string tag, string id) => File.AppendAllText($"{Root}/tags", $"{tag} {id}\n");

    public void Prune() => File.WriteAllText($"{Root}/tags", "");

    /// <summary>Sets what an inspection says of each image.</summary>
    /// <param name="members">JSON with ' for ".</param>
    public void Describe(string members = "'Config': null", string? architecture = null) => File.WriteAllText(
        $"{Root}/facts", $"'Architecture': '{architecture ?? MachineEngine.Processor}', {members}\n".Replace('\'', '"'));

    /// <summary>Lets a script answer the calls that begin with these words. The first that fits counts.</summary>
    public void Answer(string words, string script) =>
        File.AppendAllText($"{Root}/answers", $"case \"$*\" in '{words}'*) {script}; exit ;; esac\n");

    public void ForgetAnswers() => File.WriteAllText($"{Root}/answers", "");

    public void Dispose() => Directory.Delete(Root, recursive: true);

    Task<long> IUploadSource.ReadLengthAsync(FetchItem item, CancellationToken cancel) => Task.FromResult(2L);

    Task IUploadSource.DownloadAsync(FetchItem item, Stream file, CancellationToken cancel) =>
        file.WriteAsync("{}"u8.ToArray(), cancel).AsTask();

    private byte[]? ReadSecret() => Secret is null ? null : Encoding.UTF8.GetBytes(Secret);
}
