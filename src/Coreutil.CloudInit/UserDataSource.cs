using System.Collections.Immutable;
using System.IO.Compression;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>The source of the user-data. Text that is compressed with gzip is decompressed.</summary>
public abstract record UserDataSource
{
    private const int LongestText = 64 << 20;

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
            && unreadable is IOException or UnauthorizedAccessException or HttpRequestException or TaskCanceledException or UriFormatException or JsonException or InvalidDataException)
        {
            throw new CloudInitException($"cannot read the user-data: {unreadable.Reason()}", unreadable);
        }
    }

    /// <summary>Decompresses at most 64 MiB, so that a small file cannot fill the memory.</summary>
    public static byte[] Unpack(ReadOnlySpan<byte> packed)
    {
        using var unpacking = new GZipStream(new MemoryStream(packed.ToArray()), CompressionMode.Decompress);
        using var text = new MemoryStream();
        byte[] part = new byte[64 * 1024];
        while (unpacking.Read(part) is > 0 and int length)
        {
            text.Write(part, 0, length);
            if (text.Length > LongestText)
            {
                throw new InvalidDataException("the unpacked text is longer than 64 MiB");
            }
        }

        return text.ToArray();
    }

    protected abstract Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel);

    private static string Decode(byte[] bytes) => Encoding.UTF8.GetString(bytes is [0x1f, 0x8b, ..] ? Unpack(bytes) : bytes);

    public sealed record LocalFile(string Path) : UserDataSource
    {
        protected override async Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel) =>
            new(Decode(await File.ReadAllBytesAsync(Path, cancel)));
    }

    /// <summary>Downloads the user-data. It waits for the network, because the network may not be ready at boot.</summary>
    public sealed record Download(string Url) : UserDataSource
    {
        private static readonly TimeSpan _longestWait = TimeSpan.FromMinutes(5);
        private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

        /// <summary>True if a later attempt may succeed. A server that is still starting may refuse, report an internal error, or not answer.</summary>
        private static bool MayPass(Exception failure) =>
            failure is TaskCanceledException || (failure is HttpRequestException refused && (refused.StatusCode is null || (int)refused.StatusCode >= 500));

        protected override async Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel)
        {
            using var client = new HttpClient { Timeout = TimeSpan.FromSeconds(30), MaxResponseContentBufferSize = LongestText };
            long start = time.GetTimestamp();
            string told = "";
            while (true)
            {
                try
                {
                    return new(Decode(await client.GetByteArrayAsync(new Uri(Url), cancel)));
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
        protected override async Task<MachineData> FetchAsync(TimeProvider time, TextWriter log, CancellationToken cancel)
        {
            string latest = Path.Combine(Directory, "openstack", "latest");
            if (!System.IO.Directory.Exists(latest))
            {
                throw new DirectoryNotFoundException($"{latest}: {Permission.WhyNotFound(latest)}; mount the config drive at {Directory}");
            }

            string text = Path.Combine(latest, "user_data");
            var data = new MachineData(File.Exists(text) ? Decode(await File.ReadAllBytesAsync(text, cancel)) : "");
            string description = Path.Combine(latest, "meta_data.json");
            return File.Exists(description) ? Describe(data, await File.ReadAllBytesAsync(description, cancel)) : data;
        }

        private static MachineData Describe(MachineData data, byte[] json)
        {
            using var description = JsonDocument.Parse(json);
            var root = description.RootElement;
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
public sealed record MachineData(string Text)
{
    public string Hostname { get; init; } = "";

    public ImmutableArray<string> AuthorizedKeys { get; init; } = [];
}
