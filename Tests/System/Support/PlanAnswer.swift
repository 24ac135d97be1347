// The parts of `vipctl plan --json` that tests use.

struct PlanAnswer: Decodable {
  var virtual_routers: [Router]

  struct Router: Decodable {
    var holder: String
    var rows: [Row]
  }

  struct Row: Decodable {
    var fault: String
    var node: String
    var before: String?
    var after: [String]
  }
}
