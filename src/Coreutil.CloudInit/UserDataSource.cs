using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;

namespace Coreutil.CloudInit;

/// <summary>The source of the user-data. Data that is compressed with gzip is decompressed.</summary>
public abstract record UserDataSource
{
    private UserDataSource()
    {
    }

    public async Task<MachineData> ReadAsync(TimeProvider time, TextWriter log, CancellationToken cancel)
    {
        try
        {
            return await FetchAsync(time, log, cancel);
        }
        catch (Exception unreadable) when (!cancel.IsCancellationRequested
            && unreadable is IOException or UnauthorizedAccessException or HttpRequestException
                or UriFormatException or InvalidDataException)
        {
            throw new CloudInitException($"cannot read the user-data: {unreadable.Reason()}", unreadable);
        }
    }

    protected abstract Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel);

    private static byte[] Unpack(byte[] bytes, string name)
    {
        if (bytes is not [0x1f, 0x8b, ..])
        {
            return bytes;
        }

        try
        {
            var packed = Gzip.Check(bytes, SizeBudget.Limit) ?? throw new InputTooLargeException($"{name}, unpacked,", SizeBudget.Limit);
            return packed.Unpack();
        }
        catch (InvalidDataException damaged)
        {
            throw new InvalidDataException($"{name}: {damaged.Message}", damaged);
        }
    }

    private static byte[] ReadFile(string path) => Unpack(InputBytes.Read(path, SizeBudget.Limit), path);

    public sealed record LocalFile(string Path) : UserDataSource
    {
        // A pipe can block for ever, so the read has its own thread, and Ctrl-C ends only the wait for it.
        protected override Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel) =>
            Task.Run(() => new MachineData(ReadFile(Path)) { Source = Name }, cancel).WaitAsync(cancel);

        private string? Name => FileKinds.Of(Path) == FileKind.Regular ? System.IO.Path.GetFullPath(Path) : null;
    }

    /// <summary>Downloads the user-data. It waits for the network, because the network may not be ready at boot.</summary>
    public sealed record Download(string Url) : UserDataSource
    {
        private static readonly TimeSpan _longestWait = TimeSpan.FromMinutes(5);
        private static readonly TimeSpan _longestAttempt = TimeSpan.FromSeconds(30);
        private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

        /// <summary>True if a later attempt may succeed. A server that is still starting may refuse, report an internal error, or not answer.</summary>
        private static bool MayPass(Exception failure) => failure switch
        {
            HttpRequestException refused => refused.StatusCode is null || (int)refused.StatusCode >= 500,
            InputTooLargeException => false,
            _ => failure is IOException,
        };

        private static async Task<byte[]> GetAsync(Uri url, TimeProvider time, CancellationToken cancel)
        {
            using var deadline = new Deadline(_longestAttempt, time, cancel);
            try
            {
                using var source = new WebFile(url, SizeBudget.Limit, time);
                using var content = new MemoryStream();
                (await source.RequestAsync(deadline.Token)).EnsureSuccessStatusCode();
                while (await source.ReadAsync(deadline.Token) is { IsEmpty: false } piece)
                {
                    await content.WriteAsync(piece, cancel);
                }

                return content.ToArray();
            }
            catch (OperationCanceledException late) when (!cancel.IsCancellationRequested)
            {
                throw new IOException($"the answer was not complete within {_longestAttempt.TotalSeconds} seconds", late);
            }
        }

        protected override async Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel)
        {
            if (!Uri.TryCreate(Url, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
            {
                throw new UriFormatException("--from-url takes a URL with http or https; for a file, use --from-file");
            }

            long start = time.GetTimestamp();
            string told = "";
            while (true)
            {
                try
                {
                    return new(Unpack(await GetAsync(url, time, cancel), Url)) { Source = Url };
                }
                catch (Exception failure) when (MayPass(failure) && !cancel.IsCancellationRequested && time.GetElapsedTime(start) < _longestWait)
                {
                    if (told != failure.Message)
                    {
                        told = failure.Message;
                        await log.WriteLineAsync($"{Url}: {told}; trying again for up to 5 minutes".AsMemory(), cancel);
                    }

                    await Task.Delay(_pause, time, cancel);
                }
            }
        }
    }

    /// <summary>Reads a disk in OpenStack's format. Its metadata contains the hostname and SSH keys.</summary>
    public sealed record ConfigDrive(string Directory) : UserDataSource
    {
        protected override Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel)
        {
            string latest = Path.Combine(Directory, "openstack", "latest");
            if (!System.IO.Directory.Exists(latest))
            {
                throw new DirectoryNotFoundException($"{latest}: {Permission.WhyNotFound(latest)}; mount the config drive at {Directory}");
            }

            string text = Path.Combine(latest, "user_data");
            var data = new MachineData(ReadIfPresent(text, ReadFile) ?? []) { Source = Path.GetFullPath(text) };
            string description = Path.Combine(latest, "meta_data.json");
            var json = ReadIfPresent(description, path => TextFile.Read(path));
            return Task.FromResult(json is null ? data : Describe(data, json.Text, description));
        }

        /// <summary>File.Exists would also take a file in a directory that may not be entered for a missing one.</summary>
        private static T? ReadIfPresent<T>(string path, Func<string, T> read)
            where T : class
        {
            try
            {
                return read(path);
            }
            catch (FileNotFoundException)
            {
                return null;
            }
        }

        private static JsonDocument Parse(string json, string path)
        {
            try
            {
                return JsonDocument.Parse(json);
            }
            catch (JsonException malformed)
            {
                throw new InvalidDataException($"{path}:{malformed.LineNumber + 1}: this is no JSON, or it is cut off", malformed);
            }
        }

        private static MachineData Describe(MachineData data, string json, string path)
        {
            using var description = Parse(json, path);
            var root = description.RootElement;
            if (root.ValueKind != JsonValueKind.Object)
            {
                throw new InvalidDataException($"{path}: this must be a JSON object, with names such as \"hostname\"");
            }

            return data with
            {
                Hostname = root.TryGetProperty("hostname"u8, out var name) && name.ValueKind == JsonValueKind.String ? name.GetString()! : "",
                AuthorizedKeys = root.TryGetProperty("public_keys"u8, out var keys) && keys.ValueKind == JsonValueKind.Object
                    ? [.. keys.EnumerateObject().Where(key => key.Value.ValueKind == JsonValueKind.String).Select(key => key.Value.GetString()!)]
                    : [],
            };
        }
    }
}

/// <summary>The user-data and additional metadata. The user-data has priority.</summary>
public sealed record MachineData(ReadOnlyMemory<byte> Content)
{
    public string Hostname { get; init; } = "";

    /// <summary>Null if the source has no metadata.</summary>
    public ImmutableArray<string>? AuthorizedKeys { get; init; }

    /// <summary>The path or URL by which a later run knows the same text. Null for a pipe, which can bring any text.</summary>
    public string? Source { get; init; }
}
