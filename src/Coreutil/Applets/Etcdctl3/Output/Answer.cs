using System.Text.Json;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Output;

/// <summary>A result in each form of --write-out.</summary>
internal sealed record Answer(IEnumerable<string> Lines, IEnumerable<string> Fields, Action<Utf8JsonWriter> WriteJson)
{
    public IMessage? Message { get; init; }

    public Table? Table { get; init; }

    public static Answer Of(IMessage message, IEnumerable<string> lines) =>
        new(lines, FieldsForm.Of(message), json => JsonForm.Write(json, message)) { Message = message };
}
